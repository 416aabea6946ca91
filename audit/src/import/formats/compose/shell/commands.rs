//! Follows simple commands: assignments, builtins, functions, nested shells and mounted scripts.

use std::path::Path;

use super::super::service::MountedFile;
use super::super::{Environment, admin, contains_any, file_name, is_listed};
use super::{Call, Jump, Shell, Status, UNKNOWN, Word, size, syntax};
use crate::import::inventory::Entry;
use crate::import::variables::split_name;

/// The entrypoints of Kafka images, which run their arguments.
const ENTRYPOINTS: &str = "/entrypoint.sh /opt/bitnami/scripts/kafka/entrypoint.sh \
                           /__cacert_entrypoint.sh /docker-entrypoint.sh";

fn is_assignment(word: &Word) -> bool {
    let (name, rest) = split_name(&word.text);
    !name.is_empty()
        && (rest.starts_with('=')
            || rest.starts_with("+=")
            || rest.starts_with('[') && rest.contains("]="))
}

fn texts(words: &[Word]) -> Vec<String> {
    words.iter().map(|word| word.text.clone()).collect()
}

impl Shell<'_> {
    pub(super) fn run_simple(&mut self, words: &[Word], redirections: &[(&str, Word)]) -> Status {
        self.charge(words.iter().map(|word| word.text.len()).sum());
        let (assignments, words) =
            words.split_at(words.iter().take_while(|word| is_assignment(word)).count());
        if let Some((keyword, operands)) = words
            .split_first()
            .filter(|(first, _)| is_listed("export local declare readonly", &first.text))
        {
            return self.declare(keyword, operands);
        }
        let mut words = if words.first().is_some_and(|word| word.text == "[[") {
            words
                .iter()
                .map(|word| Word::new(&self.expand(&word.text, &word.location), &word.location))
                .collect()
        } else {
            self.expand_all(words)
        };
        if words.is_empty() {
            words
                .extend(redirections.first().map(|(_, target)| Word::new("cat", &target.location)));
        }
        let Some(mut call) = self.new_call(&words) else {
            assignments.iter().for_each(|word| self.assign(word));
            return Status::LikelySuccess;
        };
        for (operator, target) in redirections {
            let target = Word::new(&self.expand(&target.text, &target.location), &target.location);
            call.writes_file |= operator.ends_with('>') && !target.text.starts_with("/dev/");
            if operator.starts_with("<<") {
                call.input = Some(target.clone());
            }
            call.redirections.push(target);
        }
        let outer = self.shadowed.len();
        for word in assignments {
            let (name, _) = split_name(&word.text);
            self.shadow(name);
            self.assign(word);
            self.export(name);
        }
        let status = self.run_call(call);
        for (name, variable) in self.shadowed.drain(outer..).rev() {
            self.state.variables.remove(&name);
            self.state.variables.extend(variable.map(|variable| (name, variable)));
        }
        status
    }

    fn shadow(&mut self, name: &str) {
        if self.charge(
            self.state
                .variables
                .get(name)
                .filter(|_| !self.is_over_limit)
                .map_or(0, |variable| size(&variable.items)),
        ) {
            self.shadowed.push((name.to_owned(), self.state.variables.get(name).cloned()));
        }
    }

    fn export(&mut self, name: &str) {
        if let Some(variable) = self.state.variables.get_mut(name) {
            variable.is_exported = true;
        }
    }

    fn declare(&mut self, keyword: &Word, operands: &[Word]) -> Status {
        for word in operands.iter().filter(|word| !word.text.starts_with('-')) {
            let (name, _) = split_name(&word.text);
            if name.is_empty() {
                return self.report_unread(&self.service.name, &word.location, false);
            }
            if keyword.text == "local" {
                self.shadow(name);
            }
            if is_assignment(word) {
                self.assign(word);
            }
            if keyword.text == "export"
                || operands.first().is_some_and(|option| option.text == "-x")
            {
                self.export(name);
            }
        }
        Status::Success
    }

    fn assign(&mut self, Word { text, location }: &Word) {
        let (name, rest) = split_name(text);
        let (operator, value) = rest.split_once('=').unwrap_or_default();
        let array = value.strip_prefix('(').and_then(|list| list.strip_suffix(')'));
        let items = match (operator, array) {
            ("", None) => Some(vec![self.expand(value, location)]),
            ("+", None) => Some(vec![self.expand(&format!("${{{name}}}{value}"), location)]),
            ("" | "+", Some(list)) if !list.contains("]=") => {
                let list = if operator == "+" {
                    format!("\"${{{name}[@]}}\" {list}")
                } else {
                    list.to_owned()
                };
                syntax::array_items(&Word::new(&list, location))
                    .map(|words| texts(&self.expand_all(&words)))
            }
            _ => None,
        };
        self.set(name, items.unwrap_or_else(|| vec![UNKNOWN.to_owned()]), location);
    }

    fn new_call(&mut self, words: &[Word]) -> Option<Call> {
        let (command, arguments) = words.split_first()?;
        self.charge(
            size_of::<Call>() + self.state.directory.as_os_str().len() + size(&texts(words)),
        )
        .then(|| Call {
            command: command.clone(),
            arguments: arguments.to_vec(),
            redirections: Vec::new(),
            input: None,
            writes_file: false,
            directory: self.state.directory.clone(),
            is_conditional: self.is_conditional,
        })
    }

    /// Runs a command whose words are already expanded.
    pub(super) fn run_words(&mut self, words: &[Word]) -> Status {
        self.new_call(words)
            .and_then(|call| self.nested(|shell| shell.run_call(call)))
            .unwrap_or(Status::Success)
    }

    fn run_call(&mut self, call: Call) -> Status {
        let (arguments, location) = (texts(&call.arguments), &call.command.location);
        let first = arguments.first().map_or("", String::as_str);
        if let Some(body) = self.state.functions.get(call.path()).cloned() {
            let outer = std::mem::replace(&mut self.state.arguments, arguments);
            let status = self.run(&body);
            self.state.arguments = outer;
            self.jump.take_if(|jump| *jump == Jump::Return);
            // An earlier `return` in an unknown branch could have given another status.
            return if matches!(status, Status::Success | Status::LikelySuccess) {
                Status::LikelySuccess
            } else {
                Status::Unknown
            };
        }
        match call.program() {
            "true" | ":" | "wait" => {}
            "false" => return Status::Failure,
            "[" | "[[" | "test" => return test(&arguments),
            "break" => self.jump = Some(Jump::Break),
            "continue" => self.jump = Some(Jump::Continue),
            "return" => self.jump = Some(Jump::Return),
            // A failure usually follows a retry loop that a healthy cluster would have left early.
            "exit" if !matches!(first, "" | "0") => return Status::Failure,
            "exit" => self.jump = Some(Jump::Exit),
            "cd" => self.state.directory.push(first),
            "unset" => arguments.iter().for_each(|name| self.set(name, Vec::new(), location)),
            "shift" => {
                _ = self
                    .state
                    .arguments
                    .drain(..first.parse().unwrap_or(1).min(self.state.arguments.len()));
            }
            "set" if first == "--" || !first.starts_with(['-', '+']) => {
                self.state.arguments =
                    arguments.iter().skip(usize::from(first == "--")).cloned().collect();
            }
            "set" if first.contains('a') || arguments.iter().any(|name| name == "allexport") => {
                self.state.exports_all = first.starts_with('-');
            }
            "set" => {}
            "read" | "mapfile" | "readarray" => return self.read(&call),
            "eval" => return self.run_script(&Word::new(&arguments.join(" "), location)),
            "sh" | "bash" | "dash" | "ash" => return self.run_shell(&call),
            "." | "source" => {
                return self
                    .new_call(&call.arguments)
                    .map_or(Status::Failure, |call| self.run_program(call, true));
            }
            "exec" | "env" | "nohup" | "time" | "timeout" | "tini" | "dumb-init" => {
                return self.subshell(|shell| shell.run_wrapped(&call));
            }
            _ if call.path().starts_with("((") || call.path() == "let" => {
                for name in call.text().split(|ch: char| !ch.is_ascii_alphanumeric() && ch != '_') {
                    self.set(name, vec![UNKNOWN.to_owned()], location);
                }
                return Status::Unknown;
            }
            _ => return self.run_program(call, false),
        }
        Status::Success
    }

    /// Runs the command in the arguments of a program such as `env` or `timeout`.
    fn run_wrapped(&mut self, call: &Call) -> Status {
        let is_option = |word: &&Word| {
            is_assignment(word)
                || word.text.starts_with(|ch: char| ch == '-' || ch.is_ascii_digit())
        };
        let (options, command) =
            call.arguments.split_at(call.arguments.iter().take_while(is_option).count());
        for (name, value) in options.iter().filter_map(|word| word.text.split_once('=')) {
            self.set(name, vec![value.to_owned()], &call.command.location);
            self.export(name);
        }
        self.run_words(command)
    }

    fn read(&mut self, call: &Call) -> Status {
        let separators = self.separators();
        let is_separator = |ch: char| separators.contains(ch);
        let (options, names): (Vec<&Word>, Vec<&Word>) =
            call.arguments.iter().partition(|word| word.text.starts_with('-'));
        let is_supported = call.program() == "read"
            && options.iter().all(|option| is_listed("-r -a -ra", &option.text));
        let is_array = options.iter().any(|option| option.text.ends_with('a'));
        let input =
            call.input.as_ref().filter(|input| is_supported && !input.text.contains(UNKNOWN));
        let mut rest = input.map(|input| input.text.lines().next().unwrap_or_default());
        for (index, name) in names.iter().enumerate() {
            let items = match rest.map(str::trim) {
                None => vec![UNKNOWN],
                Some(line) if is_array => {
                    rest = None;
                    line.split(is_separator)
                        .filter(|item| !item.is_empty() || !is_separator(' '))
                        .collect()
                }
                Some(line) => {
                    let (field, tail) = line
                        .split_once(is_separator)
                        .filter(|_| index + 1 < names.len())
                        .unwrap_or((line, ""));
                    rest = Some(tail);
                    vec![field]
                }
            };
            self.set(&name.text, items.into_iter().map(str::to_owned).collect(), &name.location);
        }
        if input.is_some() { Status::Success } else { Status::Unknown }
    }

    fn run_shell(&mut self, call: &Call) -> Status {
        let is_option = |word: &&Word| {
            word.text.starts_with('-') || is_listed("pipefail errexit nounset", &word.text)
        };
        let (options, operands) =
            call.arguments.split_at(call.arguments.iter().take_while(is_option).count());
        let has_script =
            options.iter().any(|word| word.text.contains('c') && !word.text.starts_with("--"));
        match (operands.first(), &call.input) {
            (Some(script), _) if has_script => {
                // Further arguments become `$0`, `$1` and so on. They are not commands, although
                // they are often meant as such.
                if !script.text.contains("$@")
                    && admin::mentions_change(
                        &texts(operands.get(1..).unwrap_or_default()).join(" "),
                    )
                {
                    self.report_unread(&self.service.name, &script.location, true);
                }
                self.run_process(script, operands.get(2..).unwrap_or_default())
            }
            (Some(_), _) => self.run_words(operands),
            (None, Some(script)) => self.run_process(script, &[]),
            // A shell that is the container's whole command only waits for a user.
            (None, None) if self.depth == 1 => Status::Success,
            (None, None) => self.report_unread(&self.service.name, &call.command.location, false),
        }
    }

    fn run_process(&mut self, script: &Word, arguments: &[Word]) -> Status {
        self.subshell(|shell| {
            shell.state.variables.retain(|_, variable| variable.is_exported);
            shell.state.arguments = texts(arguments);
            shell.run_script(script)
        })
    }

    fn find_script(&mut self, call: &Call) -> MountedFile {
        let attributes = &self.service.attributes;
        let path = call.directory.join(call.path());
        // The image's working directory and search path are unknown, so a relative name also
        // matches a mount with that name.
        if path.is_relative() || !call.path().contains('/') {
            self.charge(attributes.mounts.len());
            let name = call.path().trim_start_matches("./");
            if !name.contains('.') && !call.path().contains('/') {
                return MountedFile::Absent;
            }
            if let Some(target) = attributes.mounts.keys().find(|target| target.ends_with(name)) {
                return attributes.read_mounted(target, "script", self.inventory);
            }
        }
        attributes.read_mounted(&Path::new("/").join(path), "script", self.inventory)
    }

    fn run_program(&mut self, call: Call, is_sourced: bool) -> Status {
        let name = file_name(Path::new(call.path()));
        let is_tool = contains_any(call.program(), "kafka- zookeeper- connect-")
            && !contains_any(call.program(), "init setup creat")
            && (call.path().contains("bin/") || !call.path().contains('/'));
        let is_in_image = is_tool
            || call.is_start_script()
            || contains_any(
                call.path(),
                "/opt/bitnami/scripts/ /etc/confluent/docker/ /etc/kafka/docker/",
            );
        let wrapped = call
            .arguments
            .iter()
            .position(|word| word.text == "--")
            .and_then(|index| call.arguments.get(index + 1..));
        if name.starts_with("wait-for-it") {
            return self.run_words(wrapped.unwrap_or_default());
        }
        match self.find_script(&call) {
            MountedFile::Read(script) => {
                let interpreter = script.text.lines().next().filter(|line| line.starts_with("#!"));
                if interpreter.is_some_and(|line| !line.contains("sh")) {
                    return self.report_unread(
                        name,
                        &call.command.location,
                        admin::mentions_change(&script.text),
                    );
                }
                let status = if is_sourced {
                    self.run_script(&script)
                } else {
                    self.run_process(&script, &call.arguments)
                };
                self.jump.take_if(|jump| *jump == Jump::Return);
                return status;
            }
            MountedFile::Unreadable(location) if !is_tool => {
                return self.report_unread(name, &location, false);
            }
            _ if is_listed(ENTRYPOINTS, call.path()) && !call.arguments.is_empty() => {
                return self.run_words(&call.arguments);
            }
            _ if !is_in_image && (is_sourced || call.path().ends_with(".sh")) => {
                self.report_unread(name, &call.command.location, false);
            }
            _ => {}
        }
        if is_listed("python python3 node ruby", call.program()) {
            let script = call.arguments.iter().find(|word| {
                Path::new(&word.text)
                    .extension()
                    .is_some_and(|it| it == "py" || it == "js" || it == "rb")
            });
            self.report_unread(
                script.map_or(name, |word| file_name(Path::new(&word.text))),
                &call.command.location,
                false,
            );
        }
        if self.trace.broker_environment.is_none()
            && (call.is_start_script()
                || contains_any(call.path(), "/confluent/docker/configure /kafka/setup.sh"))
        {
            self.trace.broker_environment = Some(self.environment());
        }
        let status = match call.program() {
            "echo" | "printf" | "sleep" => Status::Success,
            "grep" | "egrep" => Status::Unknown,
            "kafka-topics" | "kafka-configs" if admin::mentions_change(&call.text()) => {
                Status::Success
            }
            _ => Status::LikelySuccess,
        };
        self.trace.calls.push(call);
        status
    }

    fn environment(&self) -> Environment {
        let mut environment = self.service.attributes.environment.clone();
        for (name, variable) in
            self.state.variables.iter().filter(|(_, variable)| variable.is_exported)
        {
            if let Some(location) = &variable.assigned_at {
                environment.remove(name);
                environment.extend(
                    variable
                        .items
                        .first()
                        .map(|value| (name.clone(), Entry::new(name, value, location.clone()))),
                );
            }
        }
        environment
    }
}

/// Evaluates the arguments of `test`.
fn test(arguments: &[String]) -> Status {
    let operands: Vec<&str> =
        arguments.iter().map(String::as_str).filter(|text| !is_listed("] ]]", text)).collect();
    let negated = operands.strip_prefix(&["!"]);
    let is_true = match *negated.unwrap_or(&operands) {
        _ if operands.iter().any(|text| text.contains(UNKNOWN) || text.contains(['*', '?'])) => {
            return Status::Unknown;
        }
        [text] | ["-n", text] => !text.is_empty(),
        ["-z", text] => text.is_empty(),
        [left, "=" | "==", right] => left == right,
        [left, "!=", right] => left != right,
        [left, operator, right] => match (left.parse::<i64>(), operator, right.parse::<i64>()) {
            (Ok(left), "-eq" | "-ne", Ok(right)) => (left == right) == (operator == "-eq"),
            (Ok(left), "-lt" | "-ge", Ok(right)) => (left < right) == (operator == "-lt"),
            (Ok(left), "-gt" | "-le", Ok(right)) => (left > right) == (operator == "-gt"),
            _ => return Status::Unknown,
        },
        _ => return Status::Unknown,
    };
    Status::from_bool(is_true != negated.is_some())
}
