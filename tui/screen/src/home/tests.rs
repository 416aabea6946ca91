//! The home screen's frames, keys and clicks.

use ratatui_core::layout::Rect;

use super::draw::Diagrams;
use super::*;

const AREA: Rect = Rect::new(0, 0, 80, 24);

fn run(name: &str) -> Destination {
    Destination::Run(name.to_owned(), None)
}

fn home() -> Home {
    let lesson = |(group, name): (&'static str, &str)| Entry {
        group,
        destination: run(name),
        diagram: Some(run(name)),
        is_done: Some(name == "00-tour"),
        ..Entry::new(name, name, "A story about 注文.")
    };
    let lessons = [("A", "00-tour"), ("A", "06-lost-ack"), ("B", "r1"), ("B", "s1"), ("B", "s2")]
        .map(lesson)
        .into();
    let pages = vec![Entry { page: Some("line\n"), ..Entry::new("Lost records", "Chapter", "") }];
    let mut home = Home::new("Tribunal", |page, _| page.repeat(100) + "the end");
    home.menu = vec![
        Entry { children: lessons, ..Entry::new("Lessons", "", "") },
        Entry { children: pages, ..Entry::new("Book", "", "") },
    ];
    home
}

fn shown(home: &Home) -> Frame {
    frame(home, &Diagrams::new(), AREA)
}

fn text(home: &Home) -> String {
    crate::export::text(&shown(home).buffer)
}

fn press(home: &mut Home, code: KeyCode) -> Option<Option<Destination>> {
    home.press(code.into(), &shown(home)).break_value()
}

fn type_text(home: &mut Home, text: &str) {
    assert!(text.chars().all(|ch| press(home, KeyCode::Char(ch)).is_none()));
}

#[test]
fn renders_at_any_size() {
    for focus in [Focus::Menu, Focus::List, Focus::Reader { line: 500, column: 500 }] {
        let home = Home { focus, notice: Some("word ".repeat(50)), ..home() };
        for (width, height) in [0, 1, 2, 5, 9, 30, 60, 80, 200]
            .into_iter()
            .flat_map(|width| (0..30).map(move |height| (width, height)))
        {
            frame(&home, &Diagrams::new(), Rect::new(0, 0, width, height));
        }
    }
}

#[test]
fn filters_until_escape() {
    let mut home = home();
    type_text(&mut home, "/LOST");
    assert_eq!(
        home.listed().iter().map(|(heading, _)| *heading).collect::<Vec<_>>(),
        ["Lessons", "Book"]
    );
    type_text(&mut home, " story");
    assert_eq!(
        (press(&mut home, KeyCode::Down), press(&mut home, KeyCode::Enter)),
        (None, Some(Some(run("06-lost-ack"))))
    );
    type_text(&mut home, "q");
    assert!(text(&home).contains("Nothing matches `LOST storyq`"));
    assert_eq!((press(&mut home, KeyCode::Enter), press(&mut home, KeyCode::Esc)), (None, None));
    assert_eq!((home.focus, home.listed().len()), (Focus::Menu, 5));
    assert_eq!(press(&mut home, KeyCode::Char('q')), Some(None));
}

#[test]
fn moves_by_entry_page_and_heading() {
    let after = |row, code: KeyCode| {
        let mut home = Home { focus: Focus::List, row, ..home() };
        let _ = home.press(code.into(), &Frame { page_rows: 2, ..Frame::default() });
        home.row
    };
    assert_eq!(
        (after(0, KeyCode::Up), after(1, KeyCode::Down), after(4, KeyCode::Down)),
        (0, 2, 4)
    );
    assert_eq!((after(4, KeyCode::PageUp), after(0, KeyCode::PageDown)), (2, 2));
    assert_eq!((after(3, KeyCode::Home), after(0, KeyCode::End)), (0, 4));
    assert_eq!([0, 2].map(|row| after(row, KeyCode::Tab)), [2, 0]);
    assert_eq!([4, 2, 0].map(|row| after(row, KeyCode::BackTab)), [2, 0, 2]);
    assert_eq!(press(&mut Home { menu: Vec::new(), ..home() }, KeyCode::End), None);
}

#[test]
fn first_click_selects_and_second_click_opens() {
    let mut home = home();
    let (row, _) = (0..)
        .zip(text(&home).lines())
        .find(|(_, line)| line.contains("s1"))
        .expect("the entry is listed");
    let click = MouseEvent {
        kind: MouseEventKind::Down(MouseButton::Left),
        column: 4,
        row,
        modifiers: KeyModifiers::NONE,
    };
    assert!(home.point(click, &shown(&home)).is_continue());
    assert_eq!(home.point(click, &shown(&home)), ControlFlow::Break(Some(run("s1"))));
}

#[test]
fn reader_scrolls_and_escape_goes_back() {
    let mut home = home();
    type_text(&mut home, "jllG");
    assert!(text(&home).contains("the end"));
    for focus in [Focus::List, Focus::Menu, Focus::Menu] {
        assert_eq!((press(&mut home, KeyCode::Esc), home.focus), (None, focus));
    }
}

#[test]
fn preview_requests_diagram_and_then_draws_it() {
    let (home, area) = (Home { focus: Focus::List, row: 1, ..home() }, Rect::new(0, 0, 140, 40));
    let key =
        frame(&home, &Diagrams::new(), area).missing.expect("the frame has room for the diagram");
    let diagram = terminal::scenario_diagram(&key.0, key.1);
    let complete = frame(&home, &[(key, diagram)].into(), area);
    assert!(complete.missing.is_none() && crate::export::text(&complete.buffer).contains("orders"));
}
