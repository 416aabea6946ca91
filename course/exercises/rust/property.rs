// This code is shared by all property exercises. The grader appends this file to the exercise's harness before compiling.

#[derive(Clone)]
pub struct Question(Vec<Event>);

pub type Reply = Result<(), Offset>;

pub fn read(words: &mut Words) -> Question {
    Question(words.list(event))
}

pub fn yours(asked: &Question) -> Reply {
    property(&asked.0)
}

/// Always returns `Ok`. A property is tested against runs, so there is no built-in function to compare it with.
pub fn kafkas(_: &Question) -> Reply {
    Ok(())
}

pub fn written(reply: &Reply) -> String {
    reply.map_or_else(|offset| offset.0.to_string(), |()| "-".to_owned())
}

pub fn shown(reply: &Reply) -> String {
    format!("{reply:?}")
}

pub fn situations(_: u64) -> Vec<Question> {
    Vec::new()
}

impl std::fmt::Display for Question {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "A history of {} events", self.0.len())
    }
}
