//! Routes each shell command to the cluster or clusters that it affects, and rewrites the command
//! for each recipient.

use std::path::Path;

use tribunal_console::files::quoted;
use tribunal_core::scenario::fault_kinds::{FaultKind, Sides};
use tribunal_core::sorted::SortedSet;

use crate::prompt::split_words;

use crate::pair::file_for_cluster;
use tribunal_core::scenario::file::FaultEntry;

/// The commands that have the same effect in either cluster.
const GLOBAL_COMMANDS: [&str; 5] = ["wait", "step", "help", "quit", "exit"];

/// Returns the kind of fault that takes the same targets as a shell command.
fn fault_kind(command: &str) -> Option<FaultKind> {
    FaultKind::from_key(match command {
        "stop" => "shutdown",
        "resume" => "pause",
        "heal" => "cut",
        "skew" => "clock-jump",
        "drift" => "clock-drift",
        key => key,
    })
}

#[derive(Clone, Debug)]
pub struct Router {
    pub names: [String; 2],
    /// The comma-separated broker addresses of each cluster.
    pub bootstraps: [String; 2],
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// The index of one cluster and the line to send to it. The reply is shown unchanged.
    One(usize, String),
    /// The index of each affected cluster and the line to send to it. Each reply is labeled with
    /// its cluster's name.
    Each(Vec<(usize, String)>),
}

impl Router {
    /// Routes a line. Returns an error if the line does not identify a cluster.
    pub fn route(&self, line: &str) -> Result<Route, String> {
        let (first, rest) =
            line.trim_start().split_once(char::is_whitespace).unwrap_or((line.trim(), ""));
        if let Some(index) = self.index_of(first) {
            return Ok(Route::One(index, rest.to_owned()));
        }
        // If the line cannot be split into words, either cluster can report the syntax error.
        let words = split_words(line).unwrap_or_default();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let to_both = || Ok(Route::Each(vec![(0, line.to_owned()), (1, line.to_owned())]));
        let kind = words.first().copied().and_then(fault_kind);
        let is_link = kind.is_some_and(FaultKind::is_link);
        let is_on_processes = kind.is_some_and(|kind| kind.sides == Sides::One);
        // These commands have one target, which is followed by a value.
        let is_on_clock = matches!(words.first(), Some(&"skew" | &"drift"));
        match words[..] {
            [] => Ok(Route::One(0, line.to_owned())),
            [command, ..] if GLOBAL_COMMANDS.contains(&command) => {
                Ok(Route::One(0, line.to_owned()))
            }
            ["status"] | ["heal"] | ["heal", "all"] => to_both(),
            ["save", file] => {
                let line = |name: &String| {
                    format!(
                        "save {}",
                        quoted(&file_for_cluster(Path::new(file), name).to_string_lossy())
                    )
                };
                Ok(Route::Each(self.names.iter().map(line).enumerate().collect()))
            }
            [command, ref targets @ ..]
                if is_on_processes && !is_on_clock && !targets.is_empty() =>
            {
                self.route_to_processes(command, targets)
            }
            [_, a, b, ..] if is_link && self.index_of(a).and(self.index_of(b)).is_some() => {
                to_both()
            }
            _ if is_link || is_on_clock => self.route_to_one_cluster(line, &words),
            _ => self
                .by_address(&words)
                .map(|index| Route::One(index, line.to_owned()))
                .ok_or_else(|| self.ambiguous_cluster_error(line)),
        }
    }

    /// Routes a fault that is given as the keys of a `[[faults]]` table.
    pub fn route_fault(&self, keys: &str) -> Result<Vec<(usize, String)>, String> {
        let [west, east] = &self.names;
        let mut fault = FaultEntry::parse(keys, "fault").map_err(|error| error.message)?;
        let is_link = fault.kind().is_some_and(FaultKind::is_link);
        // Any string can name the cluster, because some faults have no targets, as in
        // `response = "west/Produce=drop"`.
        let (mut prefixes, mut clusters) = (SortedSet::new(), SortedSet::new());
        let mut remove_prefix = |text: &mut String| {
            clusters.extend(self.index_of(text));
            if let Some((index, rest)) = self.split(text) {
                prefixes.insert(index);
                *text = rest.to_owned();
            }
        };
        fault.sides_mut().into_iter().flatten().for_each(&mut remove_prefix);
        let FaultEntry {
            after,
            response,
            revoke,
            change_password,
            renew_certificate,
            token_outage,
            admin,
            ..
        } = &mut fault;
        let texts =
            [after, response, revoke, change_password, renew_certificate, token_outage, admin];
        texts.into_iter().flatten().for_each(remove_prefix);
        match (&Vec::from_iter(prefixes)[..], &Vec::from_iter(clusters)[..]) {
            ([index], _) | ([], [index]) => {
                Ok(vec![(*index, fault.to_toml().trim_end().to_owned())])
            }
            ([], [_, _]) if is_link => Ok(vec![(0, keys.to_owned()), (1, keys.to_owned())]),
            _ => Err(format!(
                "a fault must target one cluster or the link between the clusters, as in crash = \
                 \"{west}/b1\" or cut = [\"{west}\", \"{east}\"]"
            )),
        }
    }

    pub fn name(&self, index: usize) -> &str {
        self.names.get(index).map_or("", String::as_str)
    }

    fn index_of(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|candidate| candidate == name)
    }

    /// Splits a name such as `west/b1` into the cluster's index and `b1`.
    fn split<'w>(&self, word: &'w str) -> Option<(usize, &'w str)> {
        let (cluster, rest) = word.split_once('/')?;
        Some((self.index_of(cluster)?, rest))
    }

    /// Routes a command that targets processes, such as `crash west/b1 east/b2` or
    /// `power-off west`.
    fn route_to_processes(&self, command: &str, targets: &[&str]) -> Result<Route, String> {
        let mut lines: Vec<(usize, String)> = Vec::new();
        for target in targets {
            // Wrap the name in `region(…)`, because `stop` interprets a bare name as a consumer.
            let all_servers =
                if command == "stop" { format!("region({target})") } else { (*target).to_owned() };
            let found =
                self.split(target).or_else(|| Some((self.index_of(target)?, all_servers.as_str())));
            let (index, target) =
                found.ok_or_else(|| self.ambiguous_process_error(command, target))?;
            match lines.iter_mut().find(|(other, _)| *other == index) {
                Some((_, line)) => *line += &format!(" {}", quoted(target)),
                None => lines.push((index, format!("{command} {}", quoted(target)))),
            }
        }
        Ok(Route::Each(lines))
    }

    /// Routes a command whose processes are all in one cluster, such as
    /// `cut west/b1 west/b2,west/b3`, `cut west/b1 east` or `skew west/b1 2h`.
    fn route_to_one_cluster(&self, line: &str, words: &[&str]) -> Result<Route, String> {
        let mut clusters = Vec::new();
        let mut unqualified = |name: &str| {
            let found = self.split(name);
            clusters.extend(found.map(|(index, _)| index));
            found.map_or(name, |(_, rest)| rest).to_owned()
        };
        let words: Vec<String> = words
            .iter()
            .map(|word| word.split(',').map(&mut unqualified).collect::<Vec<_>>().join(","))
            .collect();
        let [west, east] = &self.names;
        match clusters.first() {
            None => Err(self.ambiguous_cluster_error(line)),
            Some(index) if clusters.iter().all(|other| other == index) => Ok(Route::Each(vec![(
                *index,
                words.iter().map(|word| quoted(word).to_string()).collect::<Vec<_>>().join(" "),
            )])),
            Some(_) => Err(format!(
                "servers in different clusters do not communicate directly. Use `cut {west} \
                 {east}` to disconnect all applications that use the link between the clusters, \
                 or `cut {west}/b1 {east}` to disconnect those applications from one broker"
            )),
        }
    }

    /// Returns the cluster that listens on the port given in `--bootstrap-server`.
    fn by_address(&self, words: &[&str]) -> Option<usize> {
        let at = words.iter().position(|word| word.starts_with("--bootstrap-server"))?;
        let value = words
            .get(at)?
            .split_once('=')
            .map(|(_, value)| value)
            .or_else(|| words.get(at + 1).copied())?;
        let port = |address: &str| address.rsplit_once(':').map(|(_, port)| port.to_owned());
        let requested = port(value.split(',').next()?)?;
        self.bootstraps.iter().position(|brokers| {
            brokers.split(',').filter_map(port).any(|candidate| candidate == requested)
        })
    }

    fn ambiguous_cluster_error(&self, line: &str) -> String {
        let ([west, east], line) = (&self.names, line.trim());
        format!(
            "specify one of the two clusters, as in `{west} {line}` or `{east} {line}`; `help` \
             lists all commands"
        )
    }

    fn ambiguous_process_error(&self, command: &str, target: &str) -> String {
        let [west, east] = &self.names;
        let unqualified = target.split_once('/').map_or(target, |(_, unqualified)| unqualified);
        format!(
            "`{target}` does not identify a cluster: use `{command} {west}/{unqualified}` or \
             `{command} {east}/{unqualified}`"
        )
    }

    /// Returns the section that is appended to the output of `help`.
    pub fn help(&self) -> String {
        let [west, east] = &self.names;
        [
            (format!("{west} topics list"), "run any command in one cluster"),
            (format!("crash {west}/b1"), "inject a fault into one process"),
            (format!("power-off {west}"), "inject a fault into all servers of a cluster"),
            (format!("cut {west} {east}"), "cut the clusters' link; `delay` and `loss` also work"),
            ("status, heal, save FILE".to_owned(), "apply to both clusters"),
        ]
        .iter()
        .fold("With two clusters:".to_owned(), |text, (form, effect)| {
            format!("{text}\n  {form:<25} {effect}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn router() -> Router {
        Router {
            names: ["west", "east"].map(str::to_owned),
            bootstraps: ["h:9092,h:9093", "h:9192,h:9193"].map(str::to_owned),
        }
    }

    /// Returns the command that each cluster receives.
    fn routed(line: &str) -> Result<Vec<String>, String> {
        let lines = match router().route(line)? {
            Route::One(index, line) => vec![(index, line)],
            Route::Each(lines) => lines,
        };
        Ok(lines
            .iter()
            .map(|(index, line)| {
                format!("{index} {}", split_words(line).unwrap_or_default().join(" "))
            })
            .collect())
    }

    #[test]
    fn routes_line_to_named_clusters() {
        let cases: [(&str, &[&str]); 10] = [
            ("east produce t west/b1", &["1 produce t west/b1"]),
            ("crash west/b1 east/leader(t-0) west/b2", &["0 crash b1 b2", "1 crash leader(t-0)"]),
            ("power-off west", &["0 power-off west"]),
            ("stop east", &["1 stop region(east)"]),
            (
                "cut west east --one-way",
                &["0 cut west east --one-way", "1 cut west east --one-way"],
            ),
            ("cut west/b1,west/b2 east", &["0 cut b1,b2 east"]),
            ("skew east/b1 +2h", &["1 skew b1 +2h"]),
            ("heal", &["0 heal", "1 heal"]),
            ("save 'my run.trace'", &["0 save my run-west.trace", "1 save my run-east.trace"]),
            (
                "kafka-topics.sh --bootstrap-server localhost:9193",
                &["1 kafka-topics.sh --bootstrap-server localhost:9193"],
            ),
        ];
        for (line, expected) in cases {
            assert_eq!(routed(line).expect(line), expected);
        }
    }

    #[test]
    fn line_without_cluster_gets_hint() {
        for (line, help) in [
            ("crash b1", "`crash west/b1` or `crash east/b1`"),
            ("crash north/b1", "`crash west/b1`"),
            ("topics list", "`west topics list`"),
            ("cut b1 b2", "`east cut b1 b2`"),
            ("cut west/b1 east/b1", "`cut west east`"),
        ] {
            assert!(routed(line).is_err_and(|reason| reason.contains(help)), "{line}");
        }
    }

    #[test]
    fn routes_fault_to_its_cluster_and_link_fault_to_both() {
        let router = router();
        assert_eq!(
            router.route_fault("crash = 'east/b1'"),
            Ok(vec![(1, "crash = \"b1\"".to_owned())])
        );
        assert_eq!(router.route_fault("cut = [\"west\", \"east\"]").map(|each| each.len()), Ok(2));
        assert!(
            router.route_fault("crash = \"b1\"").is_err()
                && router.route_fault("crash = [\"west\", \"east\"]").is_err()
        );
    }
}
