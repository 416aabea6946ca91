//! The chapters of the course, in the order of the book's table of contents. The lessons and the
//! exercises take their order from here.

use std::sync::LazyLock;

use tribunal_book::{Entry, contents};
use tribunal_core::sorted::StableSort;

use super::{Exercise, Pack};

/// A chapter of the course. An earlier chapter is less than a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Chapter {
    position: usize,
    /// The heading of the book's part, such as `Course: the basics`.
    pub part: &'static str,
    pub page: &'static str,
    pub title: &'static str,
}

static CHAPTERS: LazyLock<Vec<Chapter>> = LazyLock::new(|| {
    let (mut part, mut chapters) = ("", Vec::new());
    for (position, entry) in contents().enumerate() {
        match entry {
            Entry::Part(title) => part = title,
            Entry::Page(page, title) => chapters.push(Chapter { position, part, page, title }),
        }
    }
    chapters.retain(|chapter| {
        chapter.part.starts_with("Course:")
            && chapter.part != "Course: practice"
            && chapter.page != "course"
    });
    chapters
});

impl Chapter {
    /// Returns all chapters in reading order.
    #[must_use]
    pub fn all() -> &'static [Self] {
        &CHAPTERS
    }

    /// Finds a chapter by the name of its page, or by the number with which that name starts.
    fn find(name: &str) -> Option<Self> {
        let prefix = format!("{name:0>2}-");
        CHAPTERS
            .iter()
            .copied()
            .find(|chapter| chapter.page == name || chapter.page.starts_with(&prefix))
    }

    /// Returns the chapter that explains a built-in lesson, which is usually the chapter with the
    /// lesson's number.
    #[must_use]
    pub fn of_lesson(lesson: &str) -> Option<Self> {
        match lesson {
            "05-two-seconds" => Self::find("05b-network-partitions"),
            _ => Self::find(lesson.split('-').next()?),
        }
    }

    #[must_use]
    pub fn of_exercise(exercise: &Exercise) -> Option<Self> {
        Self::find(exercise.page()?)
    }
}

impl Exercise {
    /// Returns the title of the exercise's chapter, such as `Replication`.
    #[must_use]
    pub fn chapter_heading(&self) -> Option<&'static str> {
        Chapter::of_exercise(self).map(|chapter| chapter.title)
    }

    /// Returns the full name of the chapter's page, such as `05-replication`.
    #[must_use]
    pub fn chapter_page(&self) -> Option<&'static str> {
        Chapter::of_exercise(self).map(|chapter| chapter.page)
    }

    /// Returns the exercises with each built-in assignment in the order of the book. The pack's own
    /// order stays unchanged, because it determines the columns of a teacher's table.
    #[must_use]
    pub fn in_reading_order(all: &[Self]) -> Vec<&Self> {
        let mut ordered = Vec::from_iter(all);
        for section in ordered.chunk_by_mut(|one, other| one.section == other.section) {
            if section.iter().all(|exercise| exercise.pack.is_same(&Pack::built_in())) {
                section.stable_sort_by_key(|exercise| Chapter::of_exercise(exercise));
            }
        }
        ordered
    }
}
