//! Holds the scenario that an import builds, and prints it with comments.

use toml_edit::{DocumentMut, Item, Table};
use tribunal_core::scenario::ScenarioFile;

#[derive(Debug)]
pub(super) struct Draft {
    pub file: ScenarioFile,
    /// Each comment, after the path of the table or the key that it describes.
    comments: Vec<(String, String)>,
}

impl Draft {
    pub fn new(file: ScenarioFile) -> Self {
        Self { file, comments: Vec::new() }
    }

    /// Puts one line of text above a table or a key, if the finished file has it. A number in `path`
    /// selects an entry of a list, as in `producers.0.kafka`.
    pub fn comment(&mut self, path: impl Into<String>, text: impl Into<String>) {
        self.comments.push((path.into(), text.into()));
    }

    pub fn print(&self) -> String {
        let mut document: DocumentMut =
            self.file.to_toml().parse().expect("a printed scenario is valid TOML");
        if let Some(cluster) = document.get_mut("cluster").and_then(Item::as_table_mut) {
            add_headers(cluster, "config");
        }
        if let Some(audit) = document.get_mut("audit").and_then(Item::as_table_mut) {
            add_headers(audit, "not-understood");
            add_headers(audit, "cannot-work");
            // The findings can be long, so they follow the tables that a user edits.
            audit.set_position(Some(isize::MAX));
        }
        for (path, text) in &self.comments {
            attach(document.as_item_mut(), path, text);
        }
        document.to_string()
    }
}

/// Gives an inline table, or each table of a list, a header and one line for each key.
fn add_headers(parent: &mut Table, key: &str) {
    let Some(inline) = parent.remove(key) else { return };
    let expanded = match inline.into_array_of_tables() {
        Ok(tables) => Item::ArrayOfTables(tables),
        Err(item) => item.into_table().map_or_else(|item| item, Item::Table),
    };
    parent.insert(key, expanded);
}

/// Returns `None` if nothing is at `path`.
fn attach(root: &mut Item, path: &str, text: &str) -> Option<()> {
    let mut steps = path.split('.');
    let last = steps.next_back()?;
    let parent = steps.try_fold(root, child)?;
    if let Some(table) = child(parent, last)?.as_table_mut() {
        table.decor_mut().set_prefix(format!("\n# {text}\n"));
    } else {
        parent.as_table_mut()?.key_mut(last)?.leaf_decor_mut().set_prefix(format!("# {text}\n"));
    }
    Some(())
}

fn child<'i>(item: &'i mut Item, step: &str) -> Option<&'i mut Item> {
    match step.parse::<usize>() {
        Ok(index) => item.get_mut(index),
        Err(_) => item.as_table_mut()?.get_mut(step),
    }
}
