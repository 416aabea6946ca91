//! The shell for two clusters. `routing` decides which cluster receives each line.

use std::path::Path;

use crate::prompt::{AfterLine, Completer, LineReply, PromptSession};
use tribunal::scenario::fault_kinds::FaultKind;
use tribunal_console::problem::Problem;
use tribunal_serve::control::ControlErrorKind;
use tribunal_serve::control::api::{ApiRequest, ApiResult};

use super::console::Console;
use super::routing::{Route, Router};
use super::{print_notes, print_refusals};
use crate::pair::labelled;
use crate::pair::thread::{ClusterThread, Hosted, rest};

pub struct TwoClusters<S> {
    pub clusters: [ClusterThread<S>; 2],
    router: Router,
    /// The index of the cluster that received the last line.
    last: usize,
    /// Whether the next line is input for a console producer, and therefore goes to the same cluster.
    is_continued: bool,
    /// The preceding lines that ended with a backslash. These lines are buffered because only the complete command can be routed.
    beginning: String,
}

impl<S: Hosted> TwoClusters<S> {
    pub fn of(clusters: [ClusterThread<S>; 2]) -> Self {
        let names = clusters.each_ref().map(|cluster| cluster.name.clone());
        let bootstraps = clusters.each_ref().map(|cluster| cluster.opened.bootstrap.clone());
        Self { clusters, router: Router { names, bootstraps }, last: 0, is_continued: false, beginning: String::new() }
    }

    fn cluster(&self, index: usize) -> &ClusterThread<S> {
        let [first, second] = &self.clusters;
        if index == 0 { first } else { second }
    }

    /// Sends `text` to one cluster. Returns the reply and whether the cluster expects more input for the same command.
    fn tell(&self, index: usize, text: String, run: fn(&mut PromptSession, &str) -> LineReply) -> (LineReply, bool) {
        let replied = self.cluster(index).ask(move |state| {
            let prompt = &mut state.session().prompt;
            (run(prompt, &text), prompt.is_within_command())
        });
        replied.unwrap_or_else(|_| (refusal(format!("cluster {} has stopped", self.router.name(index))), false))
    }

    /// Sends a line to each of several clusters and combines the replies. If `is_one_enough` is set, errors are reported only if
    /// the command failed in every cluster.
    fn tell_each(
        &self,
        texts: Vec<(usize, String)>,
        run: fn(&mut PromptSession, &str) -> LineReply,
        is_one_enough: bool,
    ) -> LineReply {
        let mut replies: Vec<_> = texts.into_iter().map(|(index, text)| (index, self.tell(index, text, run).0)).collect();
        if is_one_enough && replies.iter().any(|(_, reply)| !reply.is_error) {
            replies.retain(|(_, reply)| !reply.is_error);
        }
        let texts = replies.iter().map(|(index, reply)| labelled(self.router.name(*index), &reply.text));
        let text = texts.filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n");
        LineReply { text, is_error: replies.iter().any(|(_, reply)| reply.is_error), next: AfterLine::Continue }
    }

    /// Returns a note saying that no traffic has used the inter-cluster link yet, so the fault has no effect. The note also
    /// explains how an application can use the link.
    fn note_of_line(&self) -> String {
        let [west, east] = &self.router.names;
        format!(
            "\nnote: no application has used the link between the clusters yet. MirrorMaker uses it, and so does any \
             client of {west} whose client.id starts with `{east}-`"
        )
    }
}

fn refusal(text: String) -> LineReply {
    LineReply { text, is_error: true, next: AfterLine::Continue }
}

impl<S: Hosted> Console for TwoClusters<S> {
    fn serve(&mut self) -> Result<(), Problem> {
        rest();
        for cluster in &self.clusters {
            print_notes(&cluster.opened.caller, &format!("{}: ", cluster.name));
            print_refusals(&cluster.opened.caller);
        }
        Ok(())
    }

    fn ending(&self) -> Option<String> {
        let cluster = self.clusters.iter().find(|cluster| cluster.is_over())?;
        Some(labelled(
            &cluster.name,
            &cluster.ask(|state| state.session().prompt.ending()).unwrap_or_else(|_| "the cluster has stopped".to_owned()),
        ))
    }

    fn execute(&mut self, line: &str) -> LineReply {
        if let Some(beginning) = line.trim_end().strip_suffix('\\').filter(|_| !self.is_continued) {
            self.beginning += &format!("{beginning} ");
            return LineReply { text: String::new(), is_error: false, next: AfterLine::Continue };
        }
        let line = &(std::mem::take(&mut self.beginning) + line);
        let route = if self.is_continued { Ok(Route::One(self.last, line.to_owned())) } else { self.router.route(line) };
        let command = line.split_whitespace().next().filter(|_| !self.is_continued).unwrap_or_default();
        match route {
            Ok(Route::One(index, text)) => {
                let (mut reply, is_continued) = self.tell(index, text, PromptSession::execute);
                if command == "help" && line.trim() == command {
                    reply.text += &format!("\n{}", self.router.help());
                }
                (self.last, self.is_continued) = (index, is_continued);
                reply
            }
            Ok(Route::Each(lines)) => {
                let is_of_line = lines.len() == 2 && FaultKind::from_key(command).is_some_and(FaultKind::is_link);
                let mut reply = self.tell_each(lines, PromptSession::execute, command == "heal");
                if is_of_line && !reply.is_error && !self.cluster(0).is_line_crossed() {
                    reply.text += &self.note_of_line();
                }
                reply
            }
            Err(why) => refusal(format!("ERROR INVALID_REQUEST: {why}")),
        }
    }

    fn strike(&mut self, keys: &str) -> LineReply {
        self.router.route_fault(keys).map_or_else(refusal, |each| self.tell_each(each, PromptSession::strike, false))
    }

    fn request(&mut self, cluster: Option<&str>, request: ApiRequest) -> ApiResult {
        let Some(named) = self.clusters.iter().find(|it| Some(it.name.as_str()) == cluster) else {
            let [west, east] = &self.router.names;
            return Err(ControlErrorKind::InvalidRequest.error(format!("the key `cluster` must be `{west}` or `{east}`")));
        };
        let result = named.ask(move |state| state.session().request(None, request));
        result.unwrap_or_else(|_| Err(ControlErrorKind::Unavailable.error(format!("cluster {} has stopped", named.name))))
    }

    fn reject_line(&mut self, why: &str) -> LineReply {
        let (reply, is_continued) = self.tell(self.last, why.to_owned(), PromptSession::reject_line);
        self.is_continued = is_continued;
        self.beginning.clear();
        reply
    }

    fn next_prompt(&self) -> (String, Completer) {
        let (prompt, _) = self.cluster(self.last).ask(|state| state.session().next_prompt()).unwrap_or_default();
        let completers = self
            .clusters
            .iter()
            .map(|cluster| (cluster.name.clone(), cluster.ask(|state| state.session().prompt.completer()).unwrap_or_default()));
        (if self.beginning.is_empty() { prompt } else { ">".to_owned() }, Completer::of_clusters(completers))
    }

    fn save_trace(&mut self, file: &Path) -> Result<bool, String> {
        let file = file.to_owned();
        let saved = self.cluster(self.last).ask(move |state| state.session().save_trace(&file));
        saved.unwrap_or_else(|_| Err("the cluster has stopped".to_owned()))
    }
}
