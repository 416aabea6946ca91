"""Tests `.ci/api` with a small crate. The compiler confirms that each change does or does not break a program."""

import os
import runpy
import subprocess
import tempfile
import unittest
from pathlib import Path

from .rustdoc_api import Api, document_workspace, load

API = runpy.run_path(str(Path(__file__).parents[1] / "api"))
MANIFEST = '[package]\nname = "lib"\nedition = "2024"\n[lib]\npath = "lib.rs"\n[workspace]\n[features]\n'

# Each row has the earlier library, the later library, and the body of a program for the earlier one.
BREAKING = {
    "variant": ("pub enum E { A }", "pub enum E { A, B }", "|e: E| match e { E::A => () }"),
    "hidden_variant": ("pub enum E { A }", "pub enum E { A, #[doc(hidden)] B }", "|e: E| match e { E::A => () }"),
    "field": ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }", "S { a: 0 }"),
    "private_field": ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, _b: u8 }", "S { a: 0 }"),
    "named_to_tuple": ("pub struct S { pub a: u8, _b: u8 }", "pub struct S(pub u8, ());", "|s: S| s.a"),
    "tuple_field": ("pub struct S(pub u8);", "pub struct S(pub u8, pub u8);", "S(0)"),
    "variant_field": (
        "#[non_exhaustive] pub enum E { A { a: u8 } }",
        "#[non_exhaustive] pub enum E { A { a: u8, b: u8 } }",
        "E::A { a: 0 }",
    ),
    "non_exhaustive": ("pub struct S {}", "#[non_exhaustive] pub struct S {}", "S {}"),
    "required_method": ("pub trait T {}", "pub trait T { fn f(&self); }", "struct S; impl T for S {}"),
    "required_type": ("pub trait T: Sized {}", "pub trait T: Sized { type A; }", "struct S; impl T for S {}"),
    "required_constant": ("pub trait T: Sized {}", "pub trait T: Sized { const A: u8; }", "struct S; impl T for S {}"),
    "lost_default": (
        "pub trait T { fn f(&self) {} }",
        "pub trait T { fn f(&self); }",
        "struct S; impl T for S {}",
    ),
    "generic_parameter": ("pub fn f(_: u64) {}", "pub fn f(_: impl Into<u64>) {}", "f(Default::default())"),
    "lost_alias": ("pub struct S; #[doc(hidden)] pub use S as Old;", "pub struct S;", "Old"),
    "lost_impl": ("#[derive(Default)] pub struct S;", "pub struct S;", "S::default()"),
    "lost_const": ("pub const fn f() {}", "pub fn f() {}", "const { f() }"),
    "lost_auto_trait": (
        "pub struct S { _a: u8 }",
        "pub struct S { _a: std::cell::Cell<u8> }",
        "|s: &S| std::panic::catch_unwind(move || drop(s))",
    ),
}
COMPATIBLE = {
    "variant": (
        "#[non_exhaustive] pub enum E { A }",
        "#[non_exhaustive] pub enum E { A, B { b: u8 } }",
        "|e: E| match e { E::A => (), _ => () }",
    ),
    "field": (
        "#[non_exhaustive] pub struct S { pub a: u8 }",
        "#[non_exhaustive] pub struct S { pub a: u8, pub b: u8 }",
        "|S { a, .. }: S| a",
    ),
    "private_field": (
        "#[non_exhaustive] pub struct S { pub a: u8 }",
        "#[non_exhaustive] pub struct S { pub a: u8, _b: u8 }",
        "|S { a, .. }: S| a",
    ),
    "private_to_non_exhaustive": (
        "pub struct S { pub a: u8, _b: u8 }",
        "#[non_exhaustive] pub struct S { pub a: u8 }",
        "|S { a, .. }: S| a",
    ),
    "private_tuple": ("pub struct S { _a: u8 }", "pub struct S(());", "|S { .. }: S| ()"),
    "field_beside_private": ("pub struct S { _a: u8 }", "pub struct S { _a: u8, pub b: u8 }", "|S { .. }: S| ()"),
    "provided_method": ("pub trait T {}", "pub trait T { fn f(&self) {} }", "struct S; impl T for S {}"),
    "method": ("pub struct S;", "pub struct S; impl S { pub const A: u8 = 0; pub fn f() {} }", "S"),
    "rename": ("pub struct Old;", "pub struct S; #[doc(hidden)] pub use S as Old;", "Old"),
    "gained_const": ("pub fn f() {}", "pub const fn f() {}", "f()"),
}


class ApiTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        os.environ.pop("CARGO_TARGET_DIR", None)

    def library(self, name, source, features=""):
        directory = self.directory / name
        directory.mkdir()
        (directory / "Cargo.toml").write_text(MANIFEST + features)
        (directory / "lib.rs").write_text(source)
        return directory

    def changes(self, old, new):
        API["save_api"](old, self.directory / "saved", "")
        return API["incompatible_changes"](self.directory / "saved", new, "")

    def compiles(self, library, program):
        rustc = ["rustc", "--edition=2024", "--crate-type=lib", "--emit=metadata", "--cap-lints=allow"]
        if not (library / "liblib.rmeta").exists():
            subprocess.run([*rustc, "lib.rs"], cwd=library, check=True)
        command = [*rustc, "--extern=lib=liblib.rmeta", "-"]
        result = subprocess.run(command, cwd=library, input=program, text=True, capture_output=True, check=False)
        return result.returncode == 0

    def check(self, cases, is_breaking):
        def source(column):
            return "".join(f"pub mod {name} {{ {case[column]} }}\n" for name, case in cases.items())

        old, new = self.library("old", source(0)), self.library("new", source(1))
        changes = self.changes(old, new)
        for name, (_, _, body) in cases.items():
            with self.subTest(name):
                program = f"use lib::{name}::*; fn main() {{ let _ = {{ {body} }}; }}"
                self.assertTrue(self.compiles(old, program))
                self.assertEqual(self.compiles(new, program), not is_breaking)
                self.assertEqual(any(f": lib::{name}::" in change for change in changes), is_breaking, changes)

    def test_reports_breaking_changes(self):
        self.check(BREAKING, is_breaking=True)

    def test_accepts_compatible_changes(self):
        self.check(COMPATIBLE, is_breaking=False)

    def test_reports_removed_features(self):
        old = self.library("old", "", 'default = ["a"]\na = []\nb = []\n')
        new = self.library("new", "", "default = []\na = []\nc = []\n")
        self.assertEqual(self.changes(old, new), ["removed feature: lib/b", "removed feature: lib/default/a"])

    def test_ignores_internal_module(self):
        old = self.library("old", "#[doc(hidden)] pub mod internal { pub fn f() {} pub enum E { A } }")
        new = self.library("new", "#[doc(hidden)] pub mod internal { pub enum E { A, B } }")
        self.assertEqual(self.changes(old, new), [])

    def test_compares_reexported_items_and_nested_internal_modules(self):
        source = """
            #[doc(hidden)] pub mod internal { pub enum E { A } }
            pub use internal::E;
            pub mod topics { pub mod internal { pub enum E { A } } }
        """
        changes = self.changes(self.library("old", source), self.library("new", source.replace("{ A }", "{ A, B }")))
        paths = ["lib::E::B", "lib::topics::internal::E::B"]
        self.assertEqual(changes, [f"added to an exhaustive list: {path} variant" for path in paths])

    def test_stable_list_omits_internal_module(self):
        library = self.library("lib", "pub mod internal { pub fn f() {} } pub fn g() {}")
        api = Api(load(document_workspace(library, "")), ["lib"], ())
        self.assertEqual(api.lines(), ["lib module", "lib::g fn()"])
