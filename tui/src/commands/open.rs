//! `tribunal open` serves the web page locally and opens it in a browser.

use std::path::{Path, PathBuf};

use clap::Args;
use tribunal_console::fingerprint::FingerprintOption;
use tribunal_console::internal::{load_and_verify, reference};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{self, Changes, ScenarioOptions};
use tribunal_core::internal::scenario_for;
use tribunal_core::scenario::embedded;
use tribunal_core::trace::internal::run_options::SEED;
use tribunal_course::learn::Pack;
use tribunal_site::html;
use tribunal_site::page::Page;
use tribunal_site::page::animation::{self as moving, ANIMATION, AnimationRequest};
use tribunal_site::page::link::FrameLink;
use tribunal_site::page::play::PLAY;
use tribunal_site::server::{public_address, show};

use super::watch::FrameOptions;

/// Show a run in the browser, using a local web server.
#[derive(Args, Clone, Debug)]
pub(crate) struct Open {
    /// A scenario file, or the name of a built-in scenario such as 06-lost-ack. Use `play` or
    /// `play/06-lost-ack` for the playground. Defaults to the start page.
    scenario: Option<String>,
    #[arg(long = SEED.name, help = SEED.help, value_parser = source::seed)]
    seed: Option<u64>,
    #[command(flatten)]
    changes: Changes,
    #[command(flatten)]
    fingerprint: FingerprintOption,
    #[command(flatten)]
    frame: FrameOptions,
    /// Include the exercises of the pack in this directory, without their answers.
    #[arg(long, value_name = "DIR")]
    pack: Option<PathBuf>,
    /// The port of the web server on 127.0.0.1. Defaults to a free port.
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    port: u16,
    /// Print the URL without opening a browser.
    #[arg(long)]
    no_browser: bool,
    /// The public URL of the web page. The "Copy link" button uses the public URL, because the
    /// local URL works only on this computer.
    #[arg(long, value_name = "URL", env = "TRIBUNAL_PAGE", value_parser = public_address)]
    public: Option<String>,
    /// Print the page's HTML with its styles and scripts instead of serving it. `web/build` uses
    /// this option.
    #[arg(long, hide = true)]
    print_page: bool,
}

impl Open {
    pub(crate) fn execute(self) -> Result<ExitVerdict, Problem> {
        let files = self.pack.as_deref().map(|it| Pack::read(it)?.public_files()).transpose()?;
        if self.print_page {
            let mut page = moving::with_first_animation(&html::page(self.public.as_deref(), true));
            if let Some(files) = &files {
                page = html::with_pack(&page, files);
            }
            return output::print(&page);
        }
        let (mut page, mut link) = self.page()?;
        if let Some(files) = files {
            page = page.with_pack(Pack::from_public_files(files)?);
            if link.is_empty() {
                link.push_str("#learn");
            }
        }
        show(&page, &link, self.port, self.no_browser, self.public.as_deref())
    }

    /// Returns the initial state of each tab and the URL fragment. Returns an error if the scenario
    /// or a change to it is invalid.
    fn page(&self) -> Result<(Page, String), Problem> {
        let Some(name) = &self.scenario else { return Ok((Page::default(), String::new())) };
        if name.split(['/', '?']).next() == Some(ANIMATION) && !Path::new(name).exists() {
            if let Some(scenario_name) =
                name.strip_prefix("picture/").and_then(|rest| rest.split('?').next())
            {
                source::find_with_seed(scenario_name)?;
            }
            moving::handle(&AnimationRequest { address: name.clone(), is_narrow: false })
                .map_err(|error| Problem::new(error.message))?;
            return Ok((Page::default(), format!("#{name}")));
        }
        if name.split('/').next() == Some(PLAY) && !Path::new(name).exists() {
            let Some(scenario_name) = name.strip_prefix("play/") else {
                return Ok((Page::default(), format!("#{PLAY}")));
            };
            let (page, link) =
                Self { scenario: Some(scenario_name.to_owned()), ..self.clone() }.page()?;
            return Ok((page, link.replacen('#', "#play/", 1)));
        }
        let (scenario, seed) = source::find_with_seed(name)?;

        let mut changes = self.changes.clone();
        changes.settings =
            scenario.settings.iter().chain(&self.changes.settings).cloned().collect();
        let page = if embedded(name).is_some() && !Path::new(name).exists() {
            Page::default()
        } else {
            Page::with_file(name, &scenario.text)
        };
        let options = ScenarioOptions { scenario: name.clone(), seed: self.seed.or(seed), changes };
        let run = reference(&options, &self.fingerprint);
        if run.fingerprint.is_some() {
            load_and_verify(&run)?;
        } else {
            scenario_for(&run, scenario)?;
        }
        let mut link = FrameLink::from(&run);
        let frame = [
            ("at", self.frame.at.clone()),
            ("view", self.frame.view.map(|view| view.0.option().to_owned())),
            ("partition", self.frame.partition.clone()),
            ("follow", self.frame.follow.clone()),
        ];
        for (option, value) in frame {
            link.options.extend(value.map(|value| (option.to_owned(), value)));
        }
        Ok((page, format!("#{link}")))
    }
}
