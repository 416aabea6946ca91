//! Parses the entries of `require` and the arguments of `--require`, such as
//! `retained,period=7d,topic=orders`.

use crate::error::ParseResult;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::parser::units::time;
use tribunal_checks::check::check_info;
use tribunal_checks::internal::{
    EVIDENCE_WAIT_MAX, Guarantee, Parameter, RequiredGuarantee, period_text,
};
use tribunal_model::config::nearest;
use tribunal_model::time::Duration;

const REQUIREMENTS_MAX: usize = 100;
const LIST: &str = "`tribunal --list guarantees` explains each guarantee";

pub(crate) fn requirements(root: &ValidatedTable<'_>) -> ParseResult<Vec<RequiredGuarantee>> {
    let items = root.get_or("require", Vec::new(), KeyItem::items)?;
    if let Some(excess) = items.get(REQUIREMENTS_MAX) {
        return Err(excess.error(format!("`require` can have at most {REQUIREMENTS_MAX} entries")));
    }
    items.iter().map(requirement).collect()
}

pub(crate) fn requirement(item: &KeyItem<'_>) -> ParseResult<RequiredGuarantee> {
    let mut parts = item.text()?.split(',').map(str::trim);
    let guarantee = guarantee(item, parts.next().unwrap_or_default())?;
    let name = guarantee.name();
    let parameters = guarantee.info().parameters;
    let mut required = RequiredGuarantee::new(guarantee);
    for part in parts {
        let (key, value) = part.split_once('=').unwrap_or((part, ""));
        let value = value.trim();
        let Some(parameter) =
            parameters.iter().find(|it| it.key() == key.trim() && !value.is_empty())
        else {
            let keys = Vec::from_iter(parameters.iter().map(|it| format!("`{}=…`", it.key())));
            let error = item.error(format!("`{part}` is not a parameter of {name}"));
            return Err(error.help(format!(
                "expected {}; require each guarantee separately",
                keys.join(" or ")
            )));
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

fn guarantee(item: &KeyItem<'_>, text: &str) -> ParseResult<Guarantee> {
    // The constructors of the properties have underscores.
    let name = text.replace('_', "-");
    let all = || Guarantee::ALL.iter().copied();
    if let Some(guarantee) = all().find(|it| it.names().any(|known| known == name)) {
        return Ok(guarantee);
    }
    let names = || all().flat_map(Guarantee::names);
    let is_similar =
        |known: &&str| name.len() > 3 && (known.contains(&name) || name.starts_with(known));
    let help = match nearest(&name, names()).or_else(|| names().find(is_similar)) {
        _ if check_info(&name).is_some() => {
            "this is a built-in check, so add it to `holds` in [expect]".to_owned()
        }
        Some(similar) => format!("did you mean `{similar}`? {LIST}"),
        None => LIST.to_owned(),
    };
    Err(item.error(format!("unknown guarantee `{text}`")).help(help))
}

fn period(item: &KeyItem<'_>, text: &str) -> ParseResult<Duration> {
    let period = time(text).map_err(|reason| item.error(reason))?;
    if period < Duration::from_millis(1) || period >= EVIDENCE_WAIT_MAX {
        let limit = period_text(EVIDENCE_WAIT_MAX);
        return Err(item.error(format!("the period must be at least 1ms and shorter than {limit}")));
    }
    Ok(period)
}
