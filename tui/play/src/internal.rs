//! The items that this crate shares with Tribunal's other crates. They are not an API, and may change
//! in any release.

use tribunal_screen::internal::Table;

use crate::Playground;

/// Returns the table at the cursor, if the playground shows the table.
#[must_use]
pub fn shown_table(playground: &Playground) -> Option<Table<'_>> {
    playground.picture.is_table.then(|| playground.table(None))
}
