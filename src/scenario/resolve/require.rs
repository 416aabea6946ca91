//! Parses the entries of `require` and the arguments of `--require`, such as
//! `retained,period=7d,topic=orders`.

use crate::problem::{At, Checked, Problems, Text};
use tribunal_model::config::nearest;
use tribunal_model::expect::{
    CheckId, EVIDENCE_WAIT_MAX, Guarantee, Parameter, RequiredGuarantee, period_text,
};
use tribunal_model::time::Duration;
use tribunal_model::units::time;

const REQUIREMENTS_MAX: usize = 100;
const LIST: &str = "`tribunal --list guarantees` explains each guarantee";

pub(crate) fn requirements(
    list: At<'_, Vec<String>>,
    problems: &mut Problems,
) -> Vec<RequiredGuarantee> {
    if let Some(excess) = list.items().nth(REQUIREMENTS_MAX) {
        problems
            .0
            .push(excess.error(format!("`require` can have at most {REQUIREMENTS_MAX} entries")));
        return Vec::new();
    }
    problems.each(list.items(), |item| requirement_list(&item)).concat()
}

/// Parses one or more guarantees, each of which is followed by its parameters.
pub(crate) fn requirement_list(item: &Text<'_>) -> Checked<Vec<RequiredGuarantee>> {
    let mut lists = Vec::<Vec<String>>::new();
    for part in item.value.as_str().split(',') {
        let is_word = !part.contains('=');
        match lists.last_mut().filter(|_| !is_word || find_guarantee(part.trim()).is_none()) {
            None => lists.push(vec![part.to_owned()]),
            Some(parts) => match parts.last_mut() {
                // The ID of a group can contain a comma.
                Some(last) if is_word && last.trim_start().starts_with("group=") => {
                    last.extend([",", part]);
                }
                _ => parts.push(part.to_owned()),
            },
        }
    }
    if lists.len() > REQUIREMENTS_MAX {
        return Err(item.error(format!("`require` can have at most {REQUIREMENTS_MAX} entries")));
    }
    lists.iter().map(|parts| requirement(item, parts)).collect()
}

fn requirement(item: &Text<'_>, parts: &[String]) -> Checked<RequiredGuarantee> {
    let mut parts = parts.iter().map(|part| part.trim());
    let guarantee = guarantee(item, parts.next().unwrap_or_default())?;
    let name = guarantee.name();
    let parameters = guarantee.info().parameters;
    let mut required = RequiredGuarantee::new(guarantee);
    for part in parts {
        let (key, value) = part.split_once('=').unwrap_or((part, ""));
        let value = value.trim();
        let Some(parameter) = parameters
            .iter()
            .find(|it| it.key().eq_ignore_ascii_case(key.trim()) && !value.is_empty())
        else {
            let keys = Vec::from_iter(parameters.iter().map(|it| format!("`{}=…`", it.key())));
            let error = item.error(format!("`{part}` is not a parameter of {name}"));
            return Err(error.help(format!("expected {}, or another guarantee", keys.join(" or "))));
        };
        let is_repeated = match parameter {
            Parameter::Topic => required.topic.replace(value.to_owned()).is_some(),
            Parameter::Group => required.group.replace(value.to_owned()).is_some(),
            Parameter::Output => required.output.replace(value.to_owned()).is_some(),
            Parameter::Period => required.period.replace(period(item, value)?).is_some(),
        };
        if is_repeated {
            return Err(item
                .error(format!("`{}` is set twice", parameter.key()))
                .help("require the guarantee once for each value"));
        }
    }
    if parameters.contains(&Parameter::Period) && required.period.is_none() {
        return Err(item
            .error(format!("{name} needs a period"))
            .help(format!("write `{name},period=7d`")));
    }
    Ok(required)
}

/// The constructors of the properties have underscores.
fn canonical_name(text: &str) -> String {
    text.to_ascii_lowercase().replace('_', "-")
}

fn find_guarantee(text: &str) -> Option<Guarantee> {
    let name = canonical_name(text);
    Guarantee::ALL.iter().copied().find(|guarantee| guarantee.names().any(|known| known == name))
}

fn guarantee(item: &Text<'_>, text: &str) -> Checked<Guarantee> {
    if let Some(guarantee) = find_guarantee(text) {
        return Ok(guarantee);
    }
    let name = canonical_name(text);
    let names = || Guarantee::ALL.iter().copied().flat_map(Guarantee::names);
    let is_similar =
        |known: &&str| name.len() > 3 && (known.contains(&name) || name.starts_with(known));
    let help = match nearest(&name, names()).or_else(|| names().find(is_similar)) {
        _ if CheckId::from_name(&name).is_some() => {
            "this is a built-in check, so add it to `holds` in [expect]".to_owned()
        }
        Some(similar) => format!("did you mean `{similar}`? {LIST}"),
        None => LIST.to_owned(),
    };
    Err(item.error(format!("unknown guarantee `{text}`")).help(help))
}

fn period(item: &Text<'_>, text: &str) -> Checked<Duration> {
    let lowercase = text.to_ascii_lowercase();
    let number = lowercase.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let (unit, factor) = match lowercase.get(number.len()..).unwrap_or_default() {
        "w" | "week" | "weeks" => ("d", 7),
        "day" | "days" => ("d", 1),
        "hr" | "hrs" | "hour" | "hours" => ("h", 1),
        "mins" | "minute" | "minutes" => ("min", 1),
        "sec" | "secs" | "second" | "seconds" => ("s", 1),
        // A capital M could mean months.
        "m" => (text.get(number.len()..).unwrap_or_default(), 1),
        unit => (unit, 1),
    };
    let period = time(&format!("{number}{unit}")).map_err(|reason| item.error(reason))?;
    let period = Duration(period.0.saturating_mul(factor));
    if period < Duration::from_millis(1) || period >= EVIDENCE_WAIT_MAX {
        let limit = period_text(EVIDENCE_WAIT_MAX);
        return Err(item.error(format!("the period must be at least 1ms and shorter than {limit}")));
    }
    Ok(period)
}
