//! The step `repeat`: expands it to its requests, and folds requests into it again.
//!
//! `repeat 5..7 put k{n} v{n+10}` stands for `put k5 v15`, `put k6 v16` and `put k7 v17`. After `by 2`, two clients send two at a time.

use std::ops::RangeInclusive;

use sibcheck_base::outside::Outside;

use super::{
    MAX_BYTES, MAX_REQUESTS,
    line::{Line, bounded},
    step::{Command, Step, StepError, wrong},
};

/// The fewest lines that are folded.
const MIN_FOLDED: usize = 4;

/// The most clients that share the requests.
const MAX_WIDTH: u64 = 10_000;

/// The error for any other step after `repeat`.
const ONLY_REQUESTS: &str = "only a request can be repeated, as in repeat 100 put k{n} v{n}";

/// A text with this number in place of each `{n}`, and with the sum in place of each `{n+OFFSET}`.
fn expand(template: &str, number: u64) -> String {
    let mut parts = template.split("{n");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let expanded = part.split_once('}').and_then(|(offset, rest)| {
            let offset = match offset {
                "" => 0,
                _ => offset.strip_prefix('+')?.parse().ok()?,
            };
            Some(format!("{}{rest}", number.checked_add(offset)?))
        });
        text += &expanded.unwrap_or_else(|| format!("{{n{part}"));
    }
    text
}

/// Whether a word has other braces than placeholders and those of a JSON object.
fn has_unknown_placeholder(word: &str) -> bool {
    let is_unknown = |rest: &str| !rest.trim_start().starts_with(['"', '}']);
    expand(word, 0).split('{').skip(1).any(is_unknown)
}

/// Parses a count, which stands for the numbers from 1, or a range with both of its ends.
fn numbers(word: &str) -> Result<RangeInclusive<u64>, StepError> {
    let Some((first, last)) = word.split_once("..") else {
        let count = bounded(word, MAX_REQUESTS, "number of requests");
        return count
            .map(|count| 1..=count)
            .or_else(|error| wrong(format!("{error}: repeat COUNT REQUEST")));
    };
    match (first.parse::<u64>(), last.parse()) {
        (Ok(first), Ok(last)) if first <= last && last - first < MAX_REQUESTS => Ok(first..=last),
        _ => wrong(format!(
            "a range has 1 to {MAX_REQUESTS} whole numbers, the smallest first: write it as 5..9"
        )),
    }
}

/// Parses a `repeat`.
pub(super) fn parse(line: &Line<'_>) -> Result<Command, StepError> {
    let numbers = numbers(&line.some()?[0])?;
    let (template, width) = match &line.rest[1..] {
        [template @ .., by, width] if by.eq_ignore_ascii_case("by") && template.len() > 1 => {
            (template, bounded(width, MAX_WIDTH, "number of clients")?)
        }
        template => (template, 1),
    };
    let bytes: u64 = template.iter().map(|word| word.len() as u64).sum();
    if bytes.saturating_mul(numbers.end() - numbers.start() + 1) > MAX_BYTES {
        return wrong(format!(
            "these requests would have more than {MAX_BYTES} bytes: repeat less often"
        ));
    }
    if template
        .first()
        .is_some_and(|name| name.eq_ignore_ascii_case(line.name))
    {
        return wrong(ONLY_REQUESTS);
    }
    if let Some(word) = template.iter().find(|word| has_unknown_placeholder(word)) {
        return wrong(format!(
            "{} has an unknown placeholder: write {{n}} or {{n+5}}",
            Outside(word)
        ));
    }
    let mut requests = Vec::new();
    for number in numbers {
        let words: Vec<_> = template.iter().map(|word| expand(word, number)).collect();
        match line.grammar.read_words(&words)? {
            Some(Command::Step(Step::Request(request))) => requests.push(request),
            _ => return wrong(ONLY_REQUESTS),
        }
    }
    let width = usize::try_from(width).unwrap_or(1);
    Ok(Step::Repeat { requests, width }.into())
}

/// Splits a line into numbers and the texts between them.
fn pieces(line: &str) -> impl Iterator<Item = &str> {
    let is_alike = |one: &u8, other: &u8| one.is_ascii_digit() == other.is_ascii_digit();
    let pieces = line.as_bytes().chunk_by(is_alike);
    pieces.map(|piece| str::from_utf8(piece).unwrap_or_default())
}

/// A template in which `{n}` stands for each number that is greater by one in the next line, and the value of `n` in the first.
fn template_of(first: &str, second: &str) -> (String, u64) {
    let counting = |(own, next): (&str, &str)| {
        let own = u64::from(own.parse::<u32>().ok()?);
        (next.parse() == Ok(own + 1)).then_some(own)
    };
    let numbers: Vec<_> = pieces(first).zip(pieces(second)).map(counting).collect();
    let start = numbers.iter().flatten().copied().min().unwrap_or(1);
    let placeholder = |(piece, number): (&str, Option<u64>)| match number {
        None => piece.to_owned(),
        Some(own) if own == start => "{n}".to_owned(),
        Some(own) => format!("{{n+{}}}", own - start),
    };
    (pieces(first).zip(numbers).map(placeholder).collect(), start)
}

/// Replaces each stretch of requests that differ only in counting numbers by a `repeat`, which `width` clients share.
pub(super) fn fold(requests: &[String], width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut rest = requests;
    while let [first, later @ ..] = rest {
        let (template, start) = template_of(first, later.first().unwrap_or(first));
        let fits = |(number, line): &(u64, &String)| expand(&template, *number) == **line;
        let count = (start..).zip(rest).take_while(fits).count();
        if count < if width > 1 { 2 } else { MIN_FOLDED } {
            lines.push(first.clone());
            rest = later;
            continue;
        }
        let template = if width > 1 {
            format!("{template} by {width}")
        } else {
            template
        };
        lines.push(match start {
            1 => format!("repeat {count} {template}"),
            _ => format!("repeat {start}..{} {template}", start + count as u64 - 1),
        });
        rest = &rest[count..];
    }
    lines
}
