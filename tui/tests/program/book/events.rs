//! Generates the book's list of events (`events.md`) from the event declarations.

use tribunal_core::event::Fact;

/// Returns the page as Markdown.
pub fn events() -> String {
    let subjects = [
        ("client", "Producers, consumers and the admin client"),
        ("replica", "Leaders, followers, the ISR and the high watermark"),
        ("log", "Partition logs"),
        ("controller", "The controller"),
        ("raft", "The metadata quorum"),
        ("group", "Consumer groups"),
        ("share", "Share groups"),
        ("transaction", "Transactions"),
        ("network", "Connections and messages"),
        ("fault", "Injected faults"),
        ("world", "Processes, clocks, disks and the simulation"),
    ];
    let entries = Fact::glossary();
    let mut page = format!(
        "# Events\n\n\
         A run is a sequence of events, and this page lists all {} event types. The checks, the \
         terminal UI, `explain` and this book\n\
         get all of their information about a broker from these events.\n\n\
         Every event has a step, a time, a process and a cause. The additional fields of each \
         event type are shown in italics.\n\
         This page is generated from the doc comments of the event types (see \
         `src/model/event/mod.rs`).\n",
        entries.len()
    );
    for entry in &entries {
        assert!(
            subjects.iter().any(|(subject, _)| *subject == entry.subject),
            "{} has no heading",
            entry.subject
        );
    }
    for (subject, heading) in subjects {
        page.push_str(&format!("\n## {heading}\n\n"));
        for entry in entries.iter().filter(|entry| entry.subject == subject) {
            let fields: Vec<String> = entry.fields.iter().map(|field| field_label(field)).collect();
            let fields =
                if fields.is_empty() { String::new() } else { format!(" *{}*", fields.join(", ")) };
            page.push_str(&format!("* **{}**: {}{fields}\n", entry.name, entry.doc.trim()));
        }
    }
    page
}

fn field_label(field: &str) -> String {
    let words = field.split('_').map(|word| match word {
        "isr" => "ISR",
        "crc" => "CRC",
        "api" => "API",
        word => word,
    });
    words.collect::<Vec<_>>().join(" ")
}
