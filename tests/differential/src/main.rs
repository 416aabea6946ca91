//! Sends the same requests to Tribunal and to Kafka's own classes, and compares what the clients
//! observe. `README.md` describes the method.

#[macro_use]
mod session;

mod admin;
mod cases;
mod clients;
mod cluster;
mod comparison;
mod difference;
mod offsets;
mod random;
mod recorded;
mod replica;
mod script;
mod subjects;
#[cfg(test)]
mod tests;
mod transaction;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Parser, Subcommand};

use cases::Case;
use cluster::{MockedKafka, RealKafka};
use comparison::{compare, shrink, simulate};
use difference::Difference;
use script::Script;
use session::{Choices, play};
use subjects::{SUBJECTS, Subject};

/// Compares Tribunal with Kafka's own classes. The exit status is 1 if they differ.
#[derive(Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Options {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    search: Search,
    /// The level from which Kafka's log messages are printed.
    #[arg(long, global = true, default_value = "off")]
    kafka_log: String,
}

#[derive(Args)]
struct Search {
    /// The subjects for which sequences are generated. The default is all of them.
    #[arg(value_parser = Subject::named)]
    subjects: Vec<&'static Subject>,
    #[arg(long, default_value_t = 0)]
    first_seed: u64,
    /// The number of sequences for each subject. The default is 50, and `admin` adds one for each
    /// configuration key.
    #[arg(long)]
    count: Option<u64>,
    /// Prints the differing sequences without shrinking them.
    #[arg(long)]
    no_shrink: bool,
}

#[derive(Subcommand)]
enum Command {
    /// Compares the simulated clients with Kafka's Java clients in simulated time.
    Clients(clients::ClientOptions),
    /// Replays the inputs of controllers and leaders from chaos runs on Kafka's classes.
    Replay(recorded::ReplayOptions),
    /// Prints Kafka's observations for some sequences or stored cases, up to a difference.
    Show {
        #[arg(value_parser = find_script, required = true)]
        sequences: Vec<Script>,
    },
    /// Writes Kafka's observations into the stored cases.
    Record,
    /// Prints the broker settings that `confirm` needs.
    Settings {
        #[arg(value_parser = find_script)]
        sequence: Script,
    },
    /// Compares Tribunal with real brokers on this machine. This creates topics and moves leaders.
    Confirm {
        #[arg(value_parser = find_script)]
        sequence: Script,
        /// The port of each broker, starting with broker 1.
        #[arg(long, value_delimiter = ',', required = true)]
        ports: Vec<u16>,
        /// A program that injects a fault, and is called as in `PROGRAM crash 2`.
        #[arg(long)]
        control: Option<PathBuf>,
    },
}

fn find_script(text: &str) -> Result<Script, String> {
    let case = Case::all().into_iter().find(|case| case.name() == text);
    case.map_or_else(|| text.parse(), |case| Ok(case.script))
}

fn main() -> std::io::Result<ExitCode> {
    let options = Options::parse();
    let launch = || MockedKafka::launch(&options.kafka_log);
    let mut agrees = true;
    match options.command {
        None => {
            let mut kafka = launch()?;
            let named = &options.search.subjects;
            for subject in if named.is_empty() { SUBJECTS.iter().collect() } else { named.clone() }
            {
                agrees &= search(subject, &options.search, &mut kafka);
            }
        }
        Some(Command::Clients(options)) => agrees = clients::run(&options)?,
        Some(Command::Replay(options)) => agrees = recorded::run(&options, &mut launch()?),
        Some(Command::Show { sequences }) => {
            let mut kafka = launch()?;
            for script in sequences {
                let result = compare(&script, &mut kafka);
                print!("{}", cases::render(&script, &result.kafka));
                agrees &= report(&script, result.difference);
            }
        }
        Some(Command::Record) => {
            let mut kafka = launch()?;
            for case in Case::all() {
                let result = compare(&case.script, &mut kafka);
                agrees &= report(&case.script, result.difference);
                Case { kafka: result.kafka, ..case }.save()?;
            }
        }
        Some(Command::Settings { sequence }) => {
            for (key, value) in sequence.broker_settings() {
                println!("{key}={value}");
            }
        }
        Some(Command::Confirm { sequence, ports, control }) => {
            let mut brokers = RealKafka::new(ports, control);
            let real = play(&sequence, &mut brokers, &Choices::default(), &|_| true).steps;
            print!("{}", cases::render(&sequence, &real));
            agrees = report(&sequence, Difference::first(&real, &simulate(&sequence, None).steps));
        }
    }
    Ok(if agrees { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints a difference, and returns whether there is none.
fn report(script: &Script, difference: Option<Difference>) -> bool {
    difference.inspect(|difference| print!("DIFFERS: {script}\n{difference}")).is_none()
}

/// Compares generated sequences, and prints the shortest one for each kind of difference. Returns
/// whether all of them agree.
fn search(subject: &'static Subject, options: &Search, kafka: &mut MockedKafka) -> bool {
    let mut kinds = BTreeMap::<String, Vec<(u64, Difference)>>::new();
    let mut steps = 0;
    let count = options.count.unwrap_or_else(|| subject.default_count());
    for seed in options.first_seed..options.first_seed + count {
        let result = compare(&subject.generate(seed), kafka);
        steps += result.kafka.len();
        if let Some(difference) = result.difference {
            kinds.entry(difference.kind()).or_default().push((seed, difference));
        }
    }
    let differing: usize = kinds.values().map(Vec::len).sum();
    println!("{}: {differing} of {count} sequences differ; {steps} steps", subject.name);
    for (kind, examples) in kinds {
        let seeds: Vec<u64> = examples.iter().map(|(seed, _)| *seed).take(8).collect();
        println!("{} in {kind}, such as the seeds {seeds:?}", examples.len());
        let shortest = examples.into_iter().min_by_key(|(_, difference)| difference.step);
        let (seed, mut difference) = shortest.expect("each kind has an example");
        let mut script = subject.generate(seed);
        script.steps.truncate(difference.step + 1);
        if !options.no_shrink {
            shrink(&mut script, &mut difference, |it| compare(it, kafka).difference);
        }
        report(&script, Some(difference));
    }
    differing == 0
}
