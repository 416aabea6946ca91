//! A home screen with a single list of scenarios. These functions remain available for existing
//! programs.

use std::io;

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use tribunal_console::catalog::ScenarioCategory;
use tribunal_core::sorted::SortedMap;
use tribunal_core::trace::internal::{RunReference, Verb};

use super::theme::Appearance;
use crate::home::{self, Destination, Entry, Home};

/// A text filter on the names and descriptions of the scenarios.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    text: Option<String>,
}

fn single_list(title: &str, groups: &[ScenarioCategory], selection: usize) -> Home {
    let mut list = Entry::new("Scenarios", "", "");
    for group in groups {
        list.children.extend(group.choices.iter().map(|choice| Entry {
            group: group.name,
            destination: Destination::Run(choice.name.clone(), None),
            command: RunReference::new(&choice.name).command(Verb::Watch).to_string(),
            ..Entry::new(&choice.name, &choice.name, &choice.story)
        }));
    }
    let selected = list
        .children
        .get(selection)
        .or(list.children.last())
        .map(|entry| entry.destination.clone());
    let mut home = Home::new(title.lines().next().unwrap_or_default(), |page, _| page.to_owned());
    home.menu.push(list);
    home.select(&selected.unwrap_or_default());
    home
}

/// Lets the user choose a scenario. The scenario at index `start` is selected initially. Returns
/// the chosen index, or `None` if the user quits. Returns an error if terminal I/O fails.
pub fn choose(
    title: &str,
    groups: &[ScenarioCategory],
    start: usize,
    appearance: Appearance,
) -> io::Result<Option<usize>> {
    let mut home = single_list(title, groups, start);
    let chosen = home::terminal::choose(&mut home, appearance, false, |_, _| None)?;
    Ok(home
        .menu
        .iter()
        .flat_map(|list| &list.children)
        .position(|entry| Some(&entry.destination) == chosen.as_ref()))
}

#[must_use]
pub fn list(
    title: &str,
    groups: &[ScenarioCategory],
    selection: usize,
    filter: &Filter,
    area: Rect,
) -> Buffer {
    let mut home = single_list(title, groups, selection);
    home.filter.clone_from(&filter.text);
    home::frame(&home, &SortedMap::new(), area).buffer
}

#[cfg(test)]
mod tests {
    use tribunal_console::catalog::Choice;

    use super::*;

    fn groups() -> Vec<ScenarioCategory> {
        let choice = |name: &str| Choice {
            name: name.to_owned(),
            story: format!("{name} is a story. It has two sentences."),
        };
        let group = |name, choices: &[&str]| ScenarioCategory {
            name,
            about: "what they are for",
            choices: choices.iter().map(|name| choice(name)).collect(),
        };
        vec![
            group("Lessons", &["00-tour", "06-lost-ack"]),
            group("Museum", &["r12c-unclean-beyond-the-end", "s1", "s2"]),
        ]
    }

    #[test]
    fn renders_at_any_size() {
        for width in tribunal_tests::sample(0..120, 11) {
            for height in 0..30 {
                let _ = list(
                    "Tribunal",
                    &groups(),
                    1,
                    &Filter::default(),
                    Rect::new(0, 0, width, height),
                );
            }
        }
    }

    #[test]
    fn shows_categories_summaries_and_description() {
        let text = crate::export::text(&list(
            "Tribunal",
            &groups(),
            2,
            &Filter::default(),
            Rect::new(0, 0, 70, 24),
        ));
        insta::assert_snapshot!(text);
    }

    #[test]
    fn selected_scenario_is_always_visible() {
        for selection in 0..5 {
            for height in 4..30 {
                let text = crate::export::text(&list(
                    "Tribunal",
                    &groups(),
                    selection,
                    &Filter::default(),
                    Rect::new(0, 0, 60, height),
                ));
                assert!(text.contains('▶'), "{selection} at {height}:\n{text}");
            }
        }
    }
}
