//! The options `--require` and `--allow`, and the text and the stored form of the required guarantees.

use std::collections::BTreeMap;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use serde::{Deserialize, Serialize};
use tribunal_core::check::Harm;
use tribunal_core::internal::{
    Guarantee, GuaranteeCounts, GuaranteeLine, GuaranteeStatus, GuaranteeTotals,
};
use tribunal_core::time::Duration;
use tribunal_core::trace::internal::run_options::{ALLOW, REQUIRE};

use crate::run::page::{Page, Rank};
use crate::run::printer::Color;

#[derive(clap::Args, Clone, Debug, Default)]
pub struct RequireOption {
    #[arg(long = REQUIRE.name, value_name = REQUIRE.value_name, help = REQUIRE.help)]
    pub requirements: Vec<String>,
    #[command(flatten)]
    pub allow: AllowOption,
}

#[derive(clap::Args, Clone, Debug, Default)]
pub struct AllowOption {
    #[arg(
        long = ALLOW.name,
        value_name = ALLOW.value_name,
        help = ALLOW.help,
        value_delimiter = ',',
        value_parser = harm_parser()
    )]
    pub harms: Vec<Harm>,
}

impl AllowOption {
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.harms.iter().filter_map(|harm| harm.allow_name()).map(str::to_owned).collect()
    }
}

/// Returns the parser for `--allow`, which lists the harms in `--help`.
#[must_use]
pub fn harm_parser() -> impl TypedValueParser<Value = Harm> {
    let values = Harm::ALLOW_NAMES.map(|name| {
        PossibleValue::new(name).help(Harm::from_allow_name(name).map_or("", Harm::description))
    });
    PossibleValuesParser::new(values)
        .try_map(|name| Harm::from_allow_name(&name).ok_or("unknown harm"))
}

/// Returns the output of `tribunal --list guarantees`.
#[must_use]
pub fn guarantee_list() -> String {
    let mut text = String::new();
    for info in Guarantee::ALL.iter().map(|guarantee| guarantee.info()) {
        let parameters = Vec::from_iter(info.parameters.iter().map(|it| it.key())).join(", ");
        text += &format!("{:<29} {} [{parameters}]\n", info.name, info.sentence);
    }
    text + "\nThe words in brackets narrow a guarantee:\n  tribunal explore shop.toml --require order-per-key --require retained,period=7d,topic=orders"
}

pub(crate) fn add_line(page: &mut Page, line: &GuaranteeLine) {
    let color = match line.status {
        GuaranteeStatus::Holds => Color::Good,
        GuaranteeStatus::Violated => Color::Bad,
        _ => Color::Warning,
    };
    page.row(Rank::Required, color, &line.label(), &line.text);
}

/// The totals of the guarantees in a line of a results file.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct StoredGuarantees {
    /// The fields of [`GuaranteeCounts`], by the name of the guarantee.
    counts: BTreeMap<String, [u64; 5]>,
    /// The name, the requirement, the reason and the number of runs for all missing evidence.
    missing: Vec<(String, String, String, u64)>,
}

impl StoredGuarantees {
    pub fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }
}

impl From<GuaranteeTotals> for StoredGuarantees {
    fn from(totals: GuaranteeTotals) -> Self {
        let counts = totals.counts.required().map(|(guarantee, it)| {
            (
                guarantee.name().to_owned(),
                [it.runs, it.violated, it.cases, it.stress, it.clock_error.0],
            )
        });
        let missing = totals.missing.into_iter().map(|((name, requirement, reason), runs)| {
            (name.to_owned(), requirement, reason, runs)
        });
        Self { counts: counts.collect(), missing: missing.collect() }
    }
}

impl From<StoredGuarantees> for GuaranteeTotals {
    fn from(stored: StoredGuarantees) -> Self {
        let mut totals = Self::default();
        for (name, [runs, violated, cases, stress, clock_error]) in stored.counts {
            if let Some(guarantee) = Guarantee::from_name(&name) {
                totals.counts.add(
                    guarantee,
                    GuaranteeCounts {
                        runs,
                        violated,
                        cases,
                        stress,
                        clock_error: Duration(clock_error),
                    },
                );
            }
        }
        for (name, requirement, reason, runs) in stored.missing {
            totals.missing.extend(
                Guarantee::from_name(&name).map(|it| ((it.name(), requirement, reason), runs)),
            );
        }
        totals
    }
}
