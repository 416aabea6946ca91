//! The shell for two clusters. `routing` decides which cluster receives each line.

use std::path::Path;

use crate::prompt::{Completer, LineReply, NextAction, PromptSession};
use tribunal_console::problem::Problem;
use tribunal_core::scenario::fault_kinds::FaultKind;
use tribunal_serve::control::ControlErrorKind;
use tribunal_serve::control::api::{ApiRequest, ApiResult};

use super::console::Console;
use super::routing::{Route, Router};
use super::{print_notes, print_rejections};
use crate::pair::labelled;
use crate::pair::thread::{ClusterState, ClusterThread, park};

pub struct TwoClusters<S> {
    pub clusters: [ClusterThread<S>; 2],
    router: Router,
    /// The index of the cluster that received the last line.
    last: usize,
    /// Whether the next line is input for a console producer, and therefore goes to the same
    /// cluster.
    is_continued: bool,
    /// The preceding lines that ended with a backslash. These lines are buffered because only the
    /// complete command can be routed.
    continuation: String,
}

impl<S: ClusterState> TwoClusters<S> {
    pub fn new(clusters: [ClusterThread<S>; 2]) -> Self {
        let names = clusters.each_ref().map(|cluster| cluster.name.clone());
        let bootstraps = clusters.each_ref().map(|cluster| cluster.opened.bootstrap.clone());
        Self {
            clusters,
            router: Router { names, bootstraps },
            last: 0,
            is_continued: false,
            continuation: String::new(),
        }
    }

    fn cluster(&self, index: usize) -> &ClusterThread<S> {
        let [first, second] = &self.clusters;
        if index == 0 { first } else { second }
    }

    /// Sends `text` to one cluster. Returns the reply and whether the cluster expects more input
    /// for the same command.
    fn send(
        &self,
        index: usize,
        text: String,
        run: fn(&mut PromptSession, &str) -> LineReply,
    ) -> (LineReply, bool) {
        let result = self.cluster(index).call(move |state| {
            let prompt = &mut state.session().prompt;
            (run(prompt, &text), prompt.is_within_command())
        });
        result.unwrap_or_else(|_| {
            (rejection(format!("cluster {} has stopped", self.router.name(index))), false)
        })
    }

    /// Sends a line to each of several clusters and combines the replies. If `any_success_suffices`
    /// is set, errors are reported only if the command failed in every cluster.
    fn send_to_each(
        &self,
        texts: Vec<(usize, String)>,
        run: fn(&mut PromptSession, &str) -> LineReply,
        any_success_suffices: bool,
    ) -> LineReply {
        let mut replies: Vec<_> =
            texts.into_iter().map(|(index, text)| (index, self.send(index, text, run).0)).collect();
        if any_success_suffices && replies.iter().any(|(_, reply)| !reply.is_error) {
            replies.retain(|(_, reply)| !reply.is_error);
        }
        let texts =
            replies.iter().map(|(index, reply)| labelled(self.router.name(*index), &reply.text));
        let text = texts.filter(|text| !text.is_empty()).collect::<Vec<_>>().join("\n");
        LineReply {
            text,
            is_error: replies.iter().any(|(_, reply)| reply.is_error),
            next: NextAction::Continue,
        }
    }

    /// Returns a note saying that no traffic has used the inter-cluster link yet, so the fault has
    /// no effect. The note also explains how an application can use the link.
    fn unused_link_note(&self) -> String {
        let [west, east] = &self.router.names;
        format!(
            "\n\
             note: no application has used the link between the clusters yet. MirrorMaker uses \
             it, and so does any client of {west} whose client.id starts with `{east}-`"
        )
    }
}

fn rejection(text: String) -> LineReply {
    LineReply { text, is_error: true, next: NextAction::Continue }
}

impl<S: ClusterState> Console for TwoClusters<S> {
    fn serve(&mut self) -> Result<(), Problem> {
        park();
        for cluster in &self.clusters {
            print_notes(&cluster.opened.caller, &format!("{}: ", cluster.name));
            print_rejections(&cluster.opened.caller);
        }
        Ok(())
    }

    fn ending(&self) -> Option<String> {
        let cluster = self.clusters.iter().find(|cluster| cluster.is_stopped())?;
        Some(labelled(
            &cluster.name,
            &cluster
                .call(|state| state.session().prompt.stop_reason())
                .unwrap_or_else(|_| "the cluster has stopped".to_owned()),
        ))
    }

    fn execute(&mut self, line: &str) -> LineReply {
        if let Some(continuation) =
            line.trim_end().strip_suffix('\\').filter(|_| !self.is_continued)
        {
            self.continuation += &format!("{continuation} ");
            return LineReply { text: String::new(), is_error: false, next: NextAction::Continue };
        }
        let line = &(std::mem::take(&mut self.continuation) + line);
        let route = if self.is_continued {
            Ok(Route::One(self.last, line.to_owned()))
        } else {
            self.router.route(line)
        };
        let command =
            line.split_whitespace().next().filter(|_| !self.is_continued).unwrap_or_default();
        match route {
            Ok(Route::One(index, text)) => {
                let (mut reply, is_continued) = self.send(index, text, PromptSession::execute);
                if command == "help" && line.trim() == command {
                    reply.text += &format!("\n{}", self.router.help());
                }
                (self.last, self.is_continued) = (index, is_continued);
                reply
            }
            Ok(Route::Each(lines)) => {
                let is_link_fault = lines.len() == 2
                    && FaultKind::from_key(command).is_some_and(FaultKind::is_link);
                let mut reply = self.send_to_each(lines, PromptSession::execute, command == "heal");
                if is_link_fault && !reply.is_error && !self.cluster(0).was_link_used() {
                    reply.text += &self.unused_link_note();
                }
                reply
            }
            Err(reason) => rejection(format!("ERROR INVALID_REQUEST: {reason}")),
        }
    }

    fn strike(&mut self, keys: &str) -> LineReply {
        self.router.route_fault(keys).map_or_else(rejection, |routes| {
            self.send_to_each(routes, PromptSession::inject, false)
        })
    }

    fn request(&mut self, cluster: Option<&str>, request: ApiRequest) -> ApiResult {
        let Some(target) = self.clusters.iter().find(|it| Some(it.name.as_str()) == cluster) else {
            let [west, east] = &self.router.names;
            return Err(ControlErrorKind::InvalidRequest
                .error(format!("the key `cluster` must be `{west}` or `{east}`")));
        };
        let result = target.call(move |state| state.session().request(None, request));
        result.unwrap_or_else(|_| {
            Err(ControlErrorKind::Unavailable.error(format!("cluster {} has stopped", target.name)))
        })
    }

    fn reject_line(&mut self, reason: &str) -> LineReply {
        let (reply, is_continued) =
            self.send(self.last, reason.to_owned(), PromptSession::reject_line);
        self.is_continued = is_continued;
        self.continuation.clear();
        reply
    }

    fn next_prompt(&self) -> (String, Completer) {
        let (prompt, _) =
            self.cluster(self.last).call(|state| state.session().next_prompt()).unwrap_or_default();
        let completers = self.clusters.iter().map(|cluster| {
            (
                cluster.name.clone(),
                cluster.call(|state| state.session().prompt.completer()).unwrap_or_default(),
            )
        });
        (
            if self.continuation.is_empty() { prompt } else { ">".to_owned() },
            Completer::from_clusters(completers),
        )
    }

    fn save_trace(&mut self, file: &Path) -> Result<bool, String> {
        let file = file.to_owned();
        let saved = self.cluster(self.last).call(move |state| state.session().save_trace(&file));
        saved.unwrap_or_else(|_| Err("the cluster has stopped".to_owned()))
    }
}
