//! The legend of the diagrams.

use maud::{Html, html};

/// What the shapes of a diagram mean. Each sample has the classes of what it stands for.
pub(super) fn legend() -> Html {
    let block = || html! { rect x="2" y="2" width="22" height="12" rx="3" {} };
    let entries = [
        ("bar", block(), "operation"),
        ("bar wrong", block(), "wrong response"),
        ("bar unknown", block(), "failed or timed out"),
        (
            "message",
            html! { path d="M1 8H24l-6 -4m6 4l-6 4" {} },
            "message (hover for its body)",
        ),
        (
            "message bad",
            html! { path d="M1 8H19" {} path.end d="M15 4l8 8m0 -8l-8 8" {} },
            "not delivered",
        ),
        ("state", block(), "replica state"),
        ("fault", html! { path.wall d="M13 0V16" {} }, "partition"),
        (
            "fault",
            html! { rect.band x="8" y="1" width="10" height="14" {} },
            "node down",
        ),
    ];
    html! {
        ul.legend aria-label="Legend" { @for (class, sample, meaning) in entries {
            li { svg width="26" height="16" aria-hidden="true" { g class=(class) { (sample) } } (meaning) }
        } }
    }
}
