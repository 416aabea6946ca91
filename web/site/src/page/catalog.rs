//! The lists of lessons and exhibits, and the links between a lesson, its chapter and its exercise.

use std::sync::LazyLock;

use serde::Serialize;
use tribunal_book::{Entry, Exhibit, contents};
use tribunal_console::catalog::{ScenarioCategory, first_sentence, groups};
use tribunal_course::internal::Chapter;
use tribunal_course::learn::Exercise;
use tribunal_course::lessons::{LESSONS, Lesson};

use super::menu::Anchor;
use crate::site::path_of;

/// The exercises that the browser can grade, which are those that need no compiler.
static EXERCISES: LazyLock<Vec<Exercise>> =
    LazyLock::new(|| Exercise::all().into_iter().filter(|it| it.rust.is_none()).collect());

#[derive(Clone, Debug, Serialize)]
pub(crate) struct CatalogGroup {
    /// The part of the site that lists the group: `lessons` or `museum`.
    section: &'static str,
    title: &'static str,
    about: &'static str,
    entries: Vec<CatalogEntry>,
}

#[derive(Clone, Debug, Serialize)]
struct CatalogEntry {
    name: String,
    title: String,
    description: String,
    /// The part of the course that a lesson belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    part: Option<&'static str>,
}

/// Returns the name and the title of each page. `tribunal_book::page` would add the text of the
/// whole book to the WebAssembly module.
fn pages() -> impl Iterator<Item = (&'static str, &'static str)> {
    contents().filter_map(|entry| {
        if let Entry::Page(name, title) = entry { Some((name, title)) } else { None }
    })
}

fn page_title(page: &str) -> Option<&'static str> {
    pages().find(|(name, _)| *name == page).map(|(_, title)| title)
}

/// Returns the page of the book that explains a built-in scenario.
fn page_of(name: &str) -> Option<&'static str> {
    let own = pages().map(|(page, _)| page).find(|page| tribunal_book::short_name(page) == name);
    own.or_else(|| Some(Chapter::of_lesson(name)?.page))
}

pub(super) fn catalog() -> Vec<CatalogGroup> {
    let lesson = |it: &Lesson| CatalogEntry {
        name: it.name.to_owned(),
        title: it.title.clone(),
        part: Chapter::of_lesson(it.name).map(|chapter| chapter.part),
        description: first_sentence(&it.description).to_owned(),
    };
    let lessons = LESSONS.iter().map(lesson).collect();
    let about = "Each lesson is a short run of a simulated Kafka cluster, with a few questions. \
                 Take the lessons in this order.";
    let mut all =
        vec![CatalogGroup { section: "lessons", title: "Lessons", about, entries: lessons }];
    let others = [
        ("lessons", "Use cases", "These runs show how Kafka is used and operated."),
        (
            "museum",
            "Museum",
            "Each exhibit reproduces a well-known Kafka failure, and ends with its cause and its \
             fix.",
        ),
        ("museum", "Random faults", "These scenarios choose their faults from a seed."),
    ];
    for (ScenarioCategory { choices, .. }, (section, title, about)) in
        groups().into_iter().skip(1).zip(others)
    {
        let entry = |choice: tribunal_console::catalog::Choice| CatalogEntry {
            title: page_of(&choice.name)
                .and_then(page_title)
                .map_or_else(|| choice.name.clone(), str::to_owned),
            description: first_sentence(&choice.story).to_owned(),
            name: choice.name,
            part: None,
        };
        let mut entries = Vec::from_iter(choices.into_iter().map(entry));
        let symptoms =
            if title == "Museum" { by_symptom(&std::mem::take(&mut entries)) } else { Vec::new() };
        all.push(CatalogGroup { section, title, about, entries });
        all.extend(symptoms);
    }
    all
}

fn by_symptom(entries: &[CatalogEntry]) -> Vec<CatalogGroup> {
    let entry = |exhibit: &Exhibit| {
        let CatalogEntry { name, description, .. } =
            entries.iter().find(|it| it.name == exhibit.name)?;
        let versions = exhibit.versions.replace('`', "");
        Some(CatalogEntry {
            name: name.clone(),
            title: exhibit.title.to_owned(),
            part: None,
            description: format!("{description} Affected versions: {versions}."),
        })
    };
    let group = |all: &[Exhibit]| {
        Some(CatalogGroup {
            section: "museum",
            title: all.first()?.symptom,
            about: "",
            entries: all.iter().filter_map(entry).collect(),
        })
    };
    Vec::from_iter(tribunal_book::exhibits())
        .chunk_by(|a, b| a.symptom == b.symptom)
        .filter_map(group)
        .collect()
}

fn chapter_anchor(page: &str) -> Option<Anchor> {
    let title = page_title(page)?;
    let title = title
        .split_once(". ")
        .filter(|(number, _)| number.len() <= 3)
        .map_or(title, |(_, rest)| rest);
    Some(Anchor { label: format!("Read: {title}"), href: format!("book/{}", path_of(page)) })
}

fn exercise_anchor(label: &str, exercise: &Exercise) -> Anchor {
    Anchor::new(format!("{label}: {}", exercise.title), format!("learn/{}", exercise.id))
}

fn lesson_anchor(label: &str, lesson: &Lesson) -> Anchor {
    Anchor::new(format!("{label}: {}", lesson.title), lesson.name)
}

/// Returns the link to the exercise that is about a lesson's own scenario, or else to the first
/// exercise of its chapter.
fn exercise_of(lesson: &Lesson) -> Option<Anchor> {
    let chapter = Chapter::of_lesson(lesson.name);
    EXERCISES
        .iter()
        .filter(|exercise| Chapter::of_exercise(exercise) == chapter && !exercise.is_lab())
        .min_by_key(|exercise| exercise.shop.is_some() || exercise.story != lesson.name)
        .map(|it| exercise_anchor("Exercise", it))
}

/// Returns the links from a built-in scenario to its chapter, to its exercise and to the next
/// lesson.
pub(super) fn related_to_run(name: &str) -> (Option<Anchor>, Option<Anchor>, Option<Anchor>) {
    let mut onward = LESSONS.iter().skip_while(|lesson| lesson.name != name);
    let exercise = onward.next().and_then(exercise_of);
    (
        page_of(name).and_then(chapter_anchor),
        exercise,
        onward.next().map(|lesson| lesson_anchor("Next lesson", lesson)),
    )
}

/// Returns the links from an exercise to its lesson and chapter, and the links to what follows it.
pub(super) fn related_to_exercise(exercise: &Exercise) -> (Vec<Anchor>, Vec<Anchor>) {
    let Some(own) = Chapter::of_exercise(exercise) else { return (Vec::new(), Vec::new()) };
    let lesson = LESSONS
        .iter()
        .filter(|lesson| Chapter::of_lesson(lesson.name) == Some(own))
        .min_by_key(|lesson| lesson.name != exercise.story);
    let chapter = chapter_anchor(own.page);
    let is_similar = |other: &&Exercise| other.shop.is_some() == exercise.shop.is_some();
    let following =
        EXERCISES.iter().skip_while(|other| other.id != exercise.id).skip(1).find(is_similar);
    let following = following
        .filter(|other| Chapter::of_exercise(other) == Some(own) || exercise.shop.is_some());
    let next_lesson = LESSONS.iter().find(|lesson| Chapter::of_lesson(lesson.name) > Some(own));
    let next = following
        .map(|it| exercise_anchor("Next exercise", it))
        .into_iter()
        .chain(next_lesson.map(|it| lesson_anchor("Next lesson", it)));
    (
        lesson.map(|it| lesson_anchor("Lesson", it)).into_iter().chain(chapter).collect(),
        next.collect(),
    )
}

/// Returns the links from a page of the book to the runs that it explains, and to its exercise.
pub(crate) fn related_to_page(page: &str) -> Vec<Anchor> {
    let lessons: Vec<&Lesson> =
        LESSONS.iter().filter(|lesson| page_of(lesson.name) == Some(page)).collect();
    let name = tribunal_book::short_name(page);
    if lessons.is_empty()
        && tribunal_core::scenario::MUSEUM.iter().any(|(exhibit, _)| *exhibit == name)
    {
        return vec![Anchor::new("Walk through this exhibit", name)];
    }
    let exercise = lessons.first().and_then(|lesson| exercise_of(lesson));
    lessons.iter().map(|lesson| lesson_anchor("Lesson", lesson)).chain(exercise).collect()
}
