//! Parses a history in Jepsen's EDN format.
//!
//! If the file contains an error, the parser keeps everything before the error, so that the valid
//! prefix can still be checked.

use std::collections::BTreeMap;
use std::io::Read;

use super::edn::{Bracket, Token, Tokenizer};
use super::{
    Action, AllowedAnomaly, Function, History, HistoryError, HistoryPoint, Key, Operation,
    OperationOutcome, Scalar, merged,
};
use tribunal_files::read_text;

/// The maximum size of a history file.
const BYTES_MAX: u64 = 2 << 30;
/// The maximum combined number of operations and records. The limit exists because the checker uses
/// 32-bit indexes.
const RECORDS_MAX: u64 = 2_000_000_000;

/// The result of parsing a history, which may be incomplete.
#[derive(Clone, Debug, Default)]
pub struct ParsedHistory {
    pub history: History,
    /// The error that stopped parsing before the end of the file, if any.
    pub error: Option<HistoryError>,
}

impl History {
    /// Parses a history, which is either a sequence of EDN maps or a single vector of maps. Map
    /// keys that the checker does not use are ignored.
    pub fn read(input: impl Read) -> ParsedHistory {
        let text = match read_text(input, BYTES_MAX) {
            Ok(text) => text,
            Err(error) => {
                let error =
                    HistoryError { line: 1, message: format!("cannot read the file: {error}") };
                return ParsedHistory { history: Self::default(), error: Some(error) };
            }
        };
        let mut parser = EdnParser {
            tokens: Tokenizer::new(text.as_bytes()),
            history: Self::default(),
            known_keys: BTreeMap::new(),
            known_texts: BTreeMap::new(),
            pending: BTreeMap::new(),
            count: 0,
            records: 0,
        };
        let error = parser.read_all().err();
        parser.end();
        ParsedHistory { history: parser.history, error }
    }
}

struct EdnParser<'a> {
    tokens: Tokenizer<'a>,
    history: History,
    known_keys: BTreeMap<Scalar, Key>,
    known_texts: BTreeMap<Vec<u8>, u32>,
    /// The pending operation of each process.
    pending: BTreeMap<i64, Operation>,
    /// The number of EDN maps parsed so far, which is used to assign sequence numbers.
    count: u64,
    /// The combined number of operations and records parsed so far.
    records: u64,
}

/// The value of `:type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EntryType {
    Invocation,
    Completion(OperationOutcome),
}

/// The contents of one EDN map.
#[derive(Debug, Default)]
struct EdnEntry {
    line: u64,
    time: u64,
    /// The process number. The value is `Some(None)` if the process is not a client, such as
    /// Jepsen's nemesis.
    process: Option<Option<i64>>,
    entry_type: Option<EntryType>,
    function: Option<Function>,
    /// The kind of Tribunal annotation that this entry contains, if any.
    annotation: Option<Annotation>,
    value: EntryValue,
    /// The error to report if this entry is a client operation with an invalid `:value`. Nemesis
    /// entries may have arbitrary values.
    value_error: Option<HistoryError>,
    rebalanced: Vec<Key>,
    resets_position: bool,
    client: Option<u32>,
}

#[derive(Debug, Default)]
struct EntryValue {
    actions: Vec<Action>,
    keys: Vec<Key>,
    form: Option<Form>,
}

/// The kinds of annotation that Tribunal adds to a history, beyond what Jepsen's checker needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Annotation {
    Names,
    Removed,
    NotGuaranteed,
    Incomplete,
}

/// An EDN value parsed as a tree. Only small values, such as annotations, are parsed this way.
#[derive(Debug)]
enum Form {
    Nil,
    Scalar(Scalar),
    Sequence(Vec<Form>),
    Map(Vec<(Form, Form)>),
}

impl EdnParser<'_> {
    fn read_all(&mut self) -> Result<(), HistoryError> {
        loop {
            match self.tokens.next()? {
                Token::End => return Ok(()),
                Token::Open(Bracket::Map) => {
                    let entry = self.entry()?;
                    self.add(entry)?;
                }
                // The maps may be wrapped in a single top-level vector.
                Token::Open(Bracket::Vector | Bracket::List) if self.tokens.depth() == 1 => {}
                Token::Close => {}
                _ => {
                    let help = "expected an operation, such as {:process 0, :type :invoke, :f \
                                :poll, :value [[:poll]]}";
                    return Err(self.tokens.error(help));
                }
            }
        }
    }

    fn entry(&mut self) -> Result<EdnEntry, HistoryError> {
        let mut entry = EdnEntry { line: self.tokens.line(), ..EdnEntry::default() };
        loop {
            match self.scalar_token()? {
                Token::Close => return Ok(entry),
                Token::Keyword => {}
                // EDN allows any value as a map key, but the checker uses only keywords.
                _ => {
                    self.tokens.skip()?;
                    continue;
                }
            }
            match self.tokens.text() {
                b"process" => {
                    entry.process = Some(match self.tokens.next()? {
                        Token::Number(process) => Some(process),
                        Token::Keyword => None,
                        _ => {
                            return Err(self.tokens.error(
                                "`:process` must be a number or a keyword such as :nemesis",
                            ));
                        }
                    });
                }
                b"type" => entry.entry_type = Some(self.entry_type()?),
                b"f" => {
                    self.scalar_token()?;
                    entry.function = Some(Function::from_name(self.tokens.text()));
                    entry.annotation = match self.tokens.text() {
                        b"tribunal/keys" => Some(Annotation::Names),
                        b"tribunal/removed" => Some(Annotation::Removed),
                        b"tribunal/not-promised" => Some(Annotation::NotGuaranteed),
                        b"tribunal/incomplete" => Some(Annotation::Incomplete),
                        _ => None,
                    };
                }
                b"time" => {
                    if let Token::Number(time) = self.scalar_token()? {
                        entry.time = u64::try_from(time).unwrap_or(0);
                    }
                }
                b"value" => self.value(&mut entry)?,
                b"rebalance-log" => entry.rebalanced = self.rebalance_log()?,
                b"seek-to-beginning?" => {
                    entry.resets_position =
                        self.scalar_token()? == Token::Other && self.tokens.text() == b"true";
                }
                b"client" => {
                    entry.client = (self.scalar_token()? == Token::Text).then(|| self.text());
                }
                _ => self.tokens.skip()?,
            }
        }
    }

    /// Returns the next token. If that token opens a collection, skips the whole collection.
    fn scalar_token(&mut self) -> Result<Token, HistoryError> {
        let token = self.tokens.next()?;
        if let Token::Open(_) = token {
            self.tokens.skip_to(self.tokens.depth() - 1)?;
        }
        Ok(token)
    }

    fn entry_type(&mut self) -> Result<EntryType, HistoryError> {
        let is_keyword = self.tokens.next()? == Token::Keyword;
        match self.tokens.text() {
            b"invoke" if is_keyword => Ok(EntryType::Invocation),
            b"ok" if is_keyword => Ok(EntryType::Completion(OperationOutcome::Ok)),
            b"fail" if is_keyword => Ok(EntryType::Completion(OperationOutcome::Fail)),
            b"info" if is_keyword => Ok(EntryType::Completion(OperationOutcome::Info)),
            _ => Err(self.tokens.error("`:type` must be :invoke, :ok, :fail or :info")),
        }
    }

    /// Parses the `:value` of an operation, which is a list of either keys or actions, or the map
    /// of an annotation.
    fn value(&mut self, entry: &mut EdnEntry) -> Result<(), HistoryError> {
        let depth = self.tokens.depth();
        match self.tokens.next()? {
            Token::Open(Bracket::Vector | Bracket::List | Bracket::Set) => {}
            // An EDN map has no key order, so the `:f` that identifies an annotation may still
            // follow.
            token @ Token::Open(Bracket::Map)
                if entry.annotation.is_some() || entry.function.is_none() =>
            {
                entry.value.form = Some(self.form_from_token(token)?);
                return Ok(());
            }
            Token::Open(Bracket::Map) => return self.tokens.skip_to(depth),
            Token::Close | Token::End => {
                return Err(self.tokens.error("expected a value after `:value`"));
            }
            _ => return Ok(()),
        }
        if let Err(error) = self.keys_or_actions(&mut entry.value, depth) {
            entry.value_error = Some(error);
            // Skip the rest of the invalid value. If the EDN syntax itself is invalid, the value
            // cannot be skipped either.
            self.tokens.skip_to(depth)?;
        }
        Ok(())
    }

    fn keys_or_actions(
        &mut self,
        value: &mut EntryValue,
        depth: usize,
    ) -> Result<(), HistoryError> {
        while self.tokens.depth() > depth {
            match self.tokens.next()? {
                Token::Close => {}
                Token::Open(Bracket::Vector | Bracket::List) => self.action(&mut value.actions)?,
                token => {
                    let scalar = self.scalar(token)?;
                    value.keys.push(self.intern_key(scalar));
                }
            }
        }
        Ok(())
    }

    /// Parses the rest of a vector that starts with `:send` or `:poll`.
    fn action(&mut self, actions: &mut Vec<Action>) -> Result<(), HistoryError> {
        let depth = self.tokens.depth() - 1;
        let is_keyword = self.tokens.next()? == Token::Keyword;
        match self.tokens.text() {
            b"send" if is_keyword => self.parse_send(actions)?,
            b"poll" if is_keyword => self.parse_poll(actions)?,
            _ => {
                return Err(self
                    .tokens
                    .error("expected [:send key value] or [:poll {key [[offset value] …]}]"));
            }
        }
        self.tokens.skip_to(depth)
    }

    /// Parses the arguments of a send, which have the form `k v` or `k [offset v]`.
    fn parse_send(&mut self, actions: &mut Vec<Action>) -> Result<(), HistoryError> {
        let token = self.tokens.next()?;
        let key = self.scalar(token)?;
        let key = self.intern_key(key);
        let (offset, value) = match self.tokens.next()? {
            Token::Open(Bracket::Vector | Bracket::List) => self.offset_and_value()?,
            token => (None, self.scalar(token)?),
        };
        actions.push(Action { is_read: false, key, value, offset });
        Ok(())
    }

    /// Parses the result of a poll, which is either absent or has the form `{k [[offset v] …] …}`.
    fn parse_poll(&mut self, actions: &mut Vec<Action>) -> Result<(), HistoryError> {
        match self.tokens.next()? {
            Token::Open(Bracket::Map) => {}
            Token::Close | Token::Nil => return Ok(()),
            _ => {
                return Err(self
                    .tokens
                    .error("expected a map from keys to vectors of [offset value] after :poll"));
            }
        }
        loop {
            let key = match self.tokens.next()? {
                Token::Close => return Ok(()),
                token => self.scalar(token)?,
            };
            let key = self.intern_key(key);
            if !matches!(self.tokens.next()?, Token::Open(Bracket::Vector | Bracket::List)) {
                return Err(self
                    .tokens
                    .error("expected a vector of [offset value] pairs for the polled key"));
            }
            loop {
                match self.tokens.next()? {
                    Token::Close => break,
                    Token::Open(Bracket::Vector | Bracket::List) => {
                        let (offset, value) = self.offset_and_value()?;
                        actions.push(Action { is_read: true, key, value, offset });
                    }
                    _ => {
                        return Err(self
                            .tokens
                            .error("expected a polled record of the form [offset value]"));
                    }
                }
            }
        }
    }

    /// Parses the rest of an `[offset v]` pair.
    fn offset_and_value(&mut self) -> Result<(Option<u64>, Scalar), HistoryError> {
        let offset = match self.tokens.next()? {
            // Kafka's producer reports an unknown offset as -1.
            Token::Number(offset) => u64::try_from(offset).ok(),
            Token::Nil => None,
            _ => return Err(self.tokens.error("an offset must be a number or nil")),
        };
        let token = self.tokens.next()?;
        let value = self.scalar(token)?;
        match self.tokens.next()? {
            Token::Close => Ok((offset, value)),
            _ => Err(self.tokens.error("expected [offset value], but found extra elements")),
        }
    }

    /// Parses a rebalance log of the form `[{:keys [k …]} …]` and returns its keys.
    fn rebalance_log(&mut self) -> Result<Vec<Key>, HistoryError> {
        let mut keys = Vec::new();
        let Form::Sequence(rebalances) = self.form()? else { return Ok(keys) };
        for entry in rebalances.into_iter().filter_map(Form::into_map).flatten() {
            if let (Form::Scalar(Scalar::Text(name)), Form::Sequence(moved)) = entry
                && self.history.texts.get(name as usize).is_some_and(|name| name == "keys")
            {
                keys.extend(
                    moved.iter().filter_map(Form::scalar).map(|scalar| self.intern_key(scalar)),
                );
            }
        }
        Ok(keys)
    }

    /// Parses the next form as a tree. The tokenizer's nesting limit bounds the recursion.
    fn form(&mut self) -> Result<Form, HistoryError> {
        let token = self.tokens.next()?;
        self.form_from_token(token)
    }

    fn form_from_token(&mut self, token: Token) -> Result<Form, HistoryError> {
        let Token::Open(bracket) = token else {
            return match token {
                Token::Nil => Ok(Form::Nil),
                token => self.scalar(token).map(Form::Scalar),
            };
        };
        let mut forms = Vec::new();
        loop {
            match self.tokens.next()? {
                Token::Close if bracket != Bracket::Map => return Ok(Form::Sequence(forms)),
                Token::Close => break,
                token => forms.push(self.form_from_token(token)?),
            }
        }
        let mut forms = forms.into_iter();
        let pairs = std::iter::from_fn(|| Some((forms.next()?, forms.next()?)));
        Ok(Form::Map(pairs.collect()))
    }

    fn scalar(&mut self, token: Token) -> Result<Scalar, HistoryError> {
        match token {
            Token::Number(number) => Ok(Scalar::Number(number)),
            Token::Keyword | Token::Text | Token::Other => Ok(Scalar::Text(self.text())),
            Token::Nil => Err(self.tokens.error("expected a key or a value, but found nil")),
            Token::Open(_) | Token::Close | Token::End => {
                Err(self.tokens.error("expected a key or a value"))
            }
        }
    }

    fn text(&mut self) -> u32 {
        let text = self.tokens.text();
        if let Some(existing) = self.known_texts.get(text) {
            return *existing;
        }
        let index = u32::try_from(self.history.texts.len()).unwrap_or(u32::MAX);
        self.history.texts.push(String::from_utf8_lossy(text).into_owned());
        self.known_texts.insert(text.to_vec(), index);
        index
    }
}

impl EdnParser<'_> {
    /// Adds a parsed map to the history. An invocation stays pending until its completion is
    /// parsed.
    fn add(&mut self, entry: EdnEntry) -> Result<(), HistoryError> {
        let error = |message: String| Err(HistoryError { line: entry.line, message });
        self.count += 1;
        self.records += entry.value.actions.len() as u64 + 1;
        if self.records > RECORDS_MAX {
            return error(format!(
                "the history is too large to check: it has more than {RECORDS_MAX} operations and \
                 records"
            ));
        }
        let Some(process) = entry.process else {
            return error("this operation has no `:process`".to_owned());
        };
        let Some(process) = process else {
            if entry.annotation == Some(Annotation::Incomplete) {
                super::mark_incomplete(&mut self.history);
            } else if let (Some(annotation), Some(form)) = (entry.annotation, entry.value.form) {
                self.annotate(annotation, form);
            }
            return Ok(());
        };
        if let Some(error) = entry.value_error {
            return Err(error);
        }
        let Some(entry_type) = entry.entry_type else {
            return error("this operation has no `:type`".to_owned());
        };
        let Some(function) = entry.function else {
            return error("this operation has no `:f`".to_owned());
        };
        let point = HistoryPoint { order: self.count, time: entry.time };
        let moves_keys = matches!(function, Function::Assign | Function::Subscribe);
        let mut operation = Operation {
            process,
            function,
            outcome: OperationOutcome::Info,
            invoked: point,
            completed: point,
            actions: entry.value.actions,
            keys: if moves_keys { entry.value.keys } else { entry.rebalanced },
            starts_anew: entry.resets_position,
            client: entry.client,
            line: entry.line,
        };
        // After an error, the pending invocation stays in place, so that `end` adds it to the valid
        // prefix of the history.
        let (outcome, invocation) = match (entry_type, self.pending.get_mut(&process)) {
            (EntryType::Invocation, None) => {
                self.pending.insert(process, operation);
                return Ok(());
            }
            (EntryType::Invocation, Some(Operation { line, .. })) => {
                return error(format!(
                    "process {process} invokes an operation before its operation on line {line} \
                     has completed"
                ));
            }
            (EntryType::Completion(_), None) => {
                return error(format!(
                    "process {process} completes an operation that it never invoked"
                ));
            }
            (EntryType::Completion(outcome), Some(invocation)) => (outcome, invocation),
        };
        let line = invocation.line;
        if invocation.function != function {
            let (invoked_name, completed_name) = (invocation.function.as_str(), function.as_str());
            return error(format!(
                "process {process} completes :{completed_name}, but it invoked :{invoked_name} on \
                 line {line}"
            ));
        }
        // An acknowledged record that is missing from the completion would escape every check.
        if outcome == OperationOutcome::Ok
            && send_count(&operation)
                < send_count(invocation).max(usize::from(function == Function::Send))
        {
            return error(format!(
                "the `:value` of this :ok operation must list every record that was sent on line \
                 {line}, as in [[:send key [offset value]]]"
            ));
        }
        (operation.invoked, operation.outcome) = (invocation.invoked, outcome);
        // If a client crashed, its completion entry may omit the records that it tried to send.
        if operation.actions.is_empty() && outcome != OperationOutcome::Ok {
            operation.actions = std::mem::take(&mut invocation.actions);
        }
        operation.actions.shrink_to_fit();
        self.history.operations.push(operation);
        self.pending.remove(&process);
        Ok(())
    }

    /// Adds the operations that never completed, and marks their outcome as unknown.
    fn end(&mut self) {
        for (_, mut operation) in std::mem::take(&mut self.pending) {
            // Such an operation may still take effect at any later time.
            operation.completed.order = u64::MAX;
            self.history.operations.push(operation);
        }
    }

    /// Adds one of Tribunal's annotations to the history. Annotations are optional and other tools
    /// may write anything in a nemesis entry, so a part with an unexpected form is skipped rather
    /// than reported as an error.
    fn annotate(&mut self, annotation: Annotation, form: Form) {
        let Form::Map(pairs) = form else { return };
        if annotation == Annotation::Removed {
            // Even an empty list is significant, because it states that no record was removed.
            self.history.removed.get_or_insert_default();
        }
        for (subject, value) in pairs {
            let _ = match annotation {
                Annotation::Names => self.add_name(&subject, &value),
                Annotation::Removed => self.add_removed(&subject, value),
                Annotation::NotGuaranteed => self.add_allowed_anomaly(&subject, value),
                Annotation::Incomplete => None,
            };
        }
        // The checker looks up offsets by binary search, so the ranges must be sorted and must not
        // overlap.
        self.history.removed.iter_mut().flat_map(BTreeMap::values_mut).for_each(merged);
    }

    /// Parses the name of a partition, such as `0 "orders-0"`.
    fn add_name(&mut self, key: &Form, name: &Form) -> Option<()> {
        let (key, Scalar::Text(name)) = (self.intern_key(key.scalar()?), name.scalar()?) else {
            return None;
        };
        self.history.names.insert(key, self.history.texts.get(name as usize)?.clone());
        Some(())
    }

    /// Parses the offset ranges that were removed from a partition, such as `0 [[0 40] [52 60]]`.
    fn add_removed(&mut self, key: &Form, ranges: Form) -> Option<()> {
        let (key, Form::Sequence(ranges)) = (self.intern_key(key.scalar()?), ranges) else {
            return None;
        };
        self.history
            .removed
            .as_mut()?
            .entry(key)
            .or_default()
            .extend(ranges.iter().filter_map(Form::range));
        Some(())
    }

    /// Parses an anomaly that is allowed in all partitions, such as `:duplicate "reason"`, or only
    /// in the listed partitions, such as `:duplicate ["reason" 0 2]`.
    fn add_allowed_anomaly(&mut self, anomaly: &Form, value: Form) -> Option<()> {
        let (reason, keys) = match value {
            Form::Sequence(parts) => {
                let (reason, keys) = parts.split_first()?;
                (
                    reason.scalar(),
                    Some(
                        keys.iter()
                            .filter_map(Form::scalar)
                            .map(|key| self.intern_key(key))
                            .collect(),
                    ),
                )
            }
            reason => (reason.scalar(), None),
        };
        let (anomaly, reason) =
            (self.history.scalar(anomaly.scalar()?), self.history.scalar(reason?));
        self.history.unpromised.push(AllowedAnomaly { anomaly, why: reason, keys });
        Some(())
    }

    fn intern_key(&mut self, scalar: Scalar) -> Key {
        let keys = &mut self.history.keys;
        *self.known_keys.entry(scalar).or_insert_with(|| {
            keys.push(scalar);
            Key(u32::try_from(keys.len() - 1).unwrap_or(u32::MAX))
        })
    }
}

fn send_count(operation: &Operation) -> usize {
    operation.actions.iter().filter(|action| !action.is_read).count()
}

impl Form {
    fn into_map(self) -> Option<Vec<(Self, Self)>> {
        if let Self::Map(pairs) = self { Some(pairs) } else { None }
    }

    fn scalar(&self) -> Option<Scalar> {
        if let Self::Scalar(scalar) = self { Some(*scalar) } else { None }
    }

    /// Parses a range of the form `[from end]`.
    fn range(&self) -> Option<(u64, u64)> {
        let Self::Sequence(bounds) = self else { return None };
        let end = |index: usize| match bounds.get(index)?.scalar()? {
            Scalar::Number(number) => u64::try_from(number).ok(),
            Scalar::Text(_) => None,
        };
        Some((end(0)?, end(1)?))
    }
}
