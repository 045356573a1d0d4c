// A deletion that arrives twice before its insertion panics.
// cargo add cola@=0.5.1   (in a new project, with this file as src/main.rs)
use cola::Replica;

fn main() {
    let mut author = Replica::new(1, 0);
    let mut reader = author.fork(2);
    let _delayed = author.inserted(0, 1);
    let deletion = author.deleted(0..1);

    let _ = reader.integrate_deletion(&deletion);
    let _ = reader.integrate_deletion(&deletion); // Panics.
}
