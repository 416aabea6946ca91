"""Reads the public API of a workspace from rustdoc's JSON, and formats it with one line for each item.

cargo-public-api and cargo-semver-checks do not follow re-exports into other crates, so this module reads the JSON
itself. The crate rustdoc-types documents the format.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# The default feature of tribunal-rdkafka compiles librdkafka, so default features are disabled.
FEATURES = "madsim,service,testing,simulation"
FORMAT_VERSION = 57
AUTO_TRAITS = {"Send", "Sync"}  # the only traits that are listed although the compiler implements them
UNLISTED_TRAITS = {"StructuralPartialEq", "TrivialClone"}  # implementation details of `derive`

Json = Any
# The kind of an item and the path of its definition. Unlike rustdoc's IDs, a key is the same in every crate.
Key = tuple[str, ...]


def variant_of(value: Json) -> tuple[str, Json]:
    """Returns the variant name and the data of a serialized Rust enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def enclose(prefix: str, parts: Iterable[str], suffix: str = "", separator: str = ", ") -> str:
    """Joins the parts between a prefix and a suffix, or returns an empty string if there are no parts."""
    text = separator.join(parts)
    return prefix + text + suffix if text else ""


def has_doc_attribute(item: Json, name: str) -> bool:
    texts = (text for kind, text in map(variant_of, item["attrs"]) if kind == "other")
    return any(re.fullmatch(rf"#\[doc\((.*, *)?{name}(,.*)?\)\]", text) for text in texts)


def is_required(member: Json) -> bool:
    """Returns whether an item of a trait has no default."""
    kind, data = variant_of(member["inner"])
    return not data[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]


@dataclass
class Crate:
    """The rustdoc output for one crate."""

    document: Json

    def item(self, item_id: int | str | None) -> Json:
        return self.document["index"].get(str(item_id))

    def key(self, item_id: int | str | None) -> Key:
        if summary := self.document["paths"].get(str(item_id)):
            return (summary["kind"], *summary["path"])
        # A private module has no path, but a glob import can re-export its items.
        if (item := self.item(item_id)) and "module" in item["inner"]:
            return ("module", self.item(self.document["root"])["name"], f"{item['name']}#{item_id}")
        return ()

    def visible(self, item_ids: Iterable[int | str | None]) -> list[Json]:
        return [item for item in map(self.item, item_ids) if item and not has_doc_attribute(item, "hidden")]


class Api:
    """The items that are reachable from the crates in `roots`, with their public paths."""

    def __init__(self, crates: dict[str, Crate], roots: list[str]) -> None:
        self.roots = roots
        self.crates = crates
        self.definitions = {
            crate.key(item_id): (crate, item)
            for crate in crates.values()
            for item_id, item in crate.document["index"].items()
            if item["crate_id"] == 0 and crate.key(item_id)
        }
        self.paths: dict[Key, str] = {}
        self.aliases: list[tuple[str, Key]] = []
        for name in roots:
            self.visit(name)

    def visit(self, crate_name: str) -> None:
        """Searches breadth-first, so that the first path to an item is its shortest."""
        queue: deque[tuple[str, Key]] = deque([(crate_name, ("module", crate_name))])
        while queue:
            path, key = queue.popleft()
            if key in self.paths or key not in self.definitions or key[0] == "variant":
                self.aliases.append((path, key))
                continue
            self.paths[key] = path
            if key[0] == "module":
                queue.extend((f"{path}::{name}", child) for name, child in sorted(set(self.exports(key))))

    def exports(self, parent: Key) -> Iterator[tuple[str, Key]]:
        """Yields the names in a module that belong to the API, which excludes the `internal` module of a crate."""
        for name, key in self.visible_names(parent):
            if key[:1] != ("module",) or key[2:] != ("internal",):
                yield name, key

    def visible_names(self, parent: Key, globs: tuple[Key, ...] = ()) -> Iterator[tuple[str, Key]]:
        """Yields the visible names in a module or an enum. `globs` prevents cycles of glob imports."""
        crate, definition = self.definitions[parent]
        kind, data = variant_of(definition["inner"])
        for item in crate.visible(data["items" if kind == "module" else "variants"]):
            use = item["inner"].get("use")
            if not use:
                yield item["name"], crate.key(item["id"])
                continue
            key = crate.key(use["id"])
            if key not in self.definitions:
                if not key or key[1] in self.crates:
                    sys.exit(f"cannot find the definition of `{use['source']}` in {'::'.join(parent[1:])}")
                yield "*" if use["is_glob"] else use["name"], key
            elif use["is_glob"]:
                if key not in globs:
                    yield from self.visible_names(key, (*globs, key))
            elif has_doc_attribute(item, "inline") or not has_doc_attribute(self.definitions[key][1], "hidden"):
                yield use["name"], key

    def name(self, key: Key) -> str:
        """Returns an item's path without the private modules of other projects, which change between releases."""
        if key in self.paths:
            return self.paths[key]
        kind, crate, name = key[0], key[1], key[-1]
        if kind == "variant":
            return f"{self.name(('enum', *key[1:-1]))}::{name}"
        if crate in self.crates:
            return f"hidden::{name}"
        if crate in ("core", "alloc", "std"):
            is_ambiguous = name in ("Error", "Result", "Write", "Iter", "IntoIter") and key[2] != "result"
            return f"{key[2]}::{name}" if is_ambiguous else name
        return f"{crate}::{name}"

    def lines(self) -> list[str]:
        lines = {f"{path} use {self.name(key)}" for path, key in self.aliases}
        for key, path in self.paths.items():
            crate, item = self.definitions[key]
            lines.update(Printer(self, crate).item(path, item))
        for name in {key[1] for key in self.paths}:
            crate = self.crates[name]
            for item in crate.visible(crate.document["index"]):
                if "impl" in item["inner"]:
                    lines.update(Printer(self, crate).impl(item["inner"]["impl"]))
        return sorted(lines)


@dataclass
class Printer:
    """Formats the items of one crate. Each line has a path, followed by a declaration without its name."""

    api: Api
    crate: Crate

    def item(self, path: str, item: Json) -> Iterator[str]:
        kind, data = variant_of(item["inner"])
        attribute = " #[non_exhaustive]" if "non_exhaustive" in item["attrs"] else ""
        declaration, members = self.declaration(kind, data)
        yield f"{path} {declaration}{attribute}"
        for member in self.crate.visible(members):
            note = " (required)" if kind == "trait" and is_required(member) else ""
            yield from (line + note for line in self.item(f"{path}::{member['name']}", member))

    def declaration(self, kind: str, data: Json) -> tuple[str, list[int | None]]:
        """Returns an item's declaration and the IDs of its fields, variants or associated items."""
        parameters, where = (
            self.generics(data["generics"]) if isinstance(data, dict) and "generics" in data else ("", "")
        )
        match kind:
            case "module" | "macro":
                return kind, []
            case "struct" | "variant":
                shape, fields = self.fields(data["kind"])
                return f"{kind}{parameters}{shape}{where}", fields
            case "enum":
                return f"enum{parameters}{where}", data["variants"]
            case "trait":
                note = " (dyn compatible)" if data["is_dyn_compatible"] else ""
                return f"trait{parameters}{self.bounds(': ', data['bounds'])}{where}{note}", data["items"]
            case "struct_field":
                return f"field: {self.type(data)}", []
            case "function":
                return self.function(data, parameters) + where, []
            case "constant" | "assoc_const":
                return f"const: {self.type(data['type'])}", []
            case "static":
                return f"static: {self.type(data['type'])}", []
            case "type_alias" | "assoc_type":
                bounds = self.bounds(": ", data.get("bounds", []))
                return f"type{parameters}{bounds}{self.optional(' = ', data['type'])}{where}", []
        raise NotImplementedError(f"cannot format an item of kind {kind}")

    def fields(self, shape: Json) -> tuple[str, list[int | None]]:
        """Returns the delimiters and the fields of a struct or variant. `..` marks private or hidden fields."""
        kind, data = variant_of(shape)
        if data is None:
            return "", []
        fields, has_private = (data, False) if kind == "tuple" else (data["fields"], data["has_stripped_fields"])
        rest = ".." if has_private or len(self.crate.visible(fields)) < len(fields) else ""
        return f" ({rest})" if kind == "tuple" else f" {{{rest}}}", fields

    def impl(self, impl: Json) -> Iterator[str]:
        if impl["blanket_impl"] or impl["is_negative"]:
            return
        trait = self.path(impl["trait"]) if impl["trait"] else ""
        if trait in UNLISTED_TRAITS or (impl["is_synthetic"] and trait not in AUTO_TRAITS):
            return
        subject = self.type(impl["for"])
        crates = set(re.findall(r"(?<![\w:])(\w+)::", f"{subject} {trait}"))
        if "hidden" in crates or crates.isdisjoint(self.api.roots):
            return
        parameters, where = self.generics(impl["generics"])
        members = self.crate.visible(impl["items"])
        if trait:
            types = (member for member in members if "assoc_type" in member["inner"])
            values = sorted(f"{it['name']} = {self.type(it['inner']['assoc_type']['type'])}" for it in types)
            yield f"{subject} impl{parameters} {trait}{where}{enclose(' { ', values, ' }')}"
            return
        context = f" (in impl{parameters}{where})" if parameters else ""
        for member in members:
            yield from (line + context for line in self.item(f"{subject}::{member['name']}", member))

    def function(self, function: Json, parameters: str) -> str:
        qualifiers = "".join(f"{word} " for word in ("const", "async", "unsafe") if function["header"][f"is_{word}"])
        signature = function["sig"]
        inputs = (("self: " if name == "self" else "") + self.type(value) for name, value in signature["inputs"])
        text = re.sub(r"^self: (&|&mut |)Self\b", r"\1self", ", ".join(inputs))
        return f"{qualifiers}fn{parameters}({text}){self.optional(' -> ', signature['output'])}"

    def type(self, value: Json) -> str:
        kind, data = variant_of(value)
        match kind:
            case "resolved_path":
                return self.path(data)
            case "generic" | "primitive":
                return str(data)
            case "tuple":
                return f"({', '.join(map(self.type, data))}{',' if len(data) == 1 else ''})"
            case "raw_pointer":
                return f"*{'mut' if data['is_mutable'] else 'const'} {self.type(data['type'])}"
            case "slice":
                return f"[{self.type(data)}]"
            case "array":
                return f"[{self.type(data['type'])}; {data['len']}]"
            case "borrowed_ref":
                lifetime = f"{data['lifetime']} " if data["lifetime"] else ""
                return f"&{lifetime}{'mut ' if data['is_mutable'] else ''}{self.type(data['type'])}"
            case "impl_trait":
                return self.bounds("impl ", data)
            case "dyn_trait":
                traits = [self.binder(bound) + self.path(bound["trait"]) for bound in data["traits"]]
                return "dyn " + " + ".join(filter(None, [*traits, data["lifetime"]]))
            case "function_pointer":
                return self.binder(data) + self.function(data, "")
            case "qualified_path":
                trait = f" as {self.path(data['trait'])}" if data["trait"] else ""
                return f"<{self.type(data['self_type'])}{trait}>::{data['name']}{self.arguments(data['args'])}"
        raise NotImplementedError(f"cannot format a type of kind {kind}")

    def optional(self, prefix: str, value: Json) -> str:
        return prefix + self.type(value) if value else ""

    def path(self, path: Json) -> str:
        key = self.crate.key(path["id"])
        name = self.api.name(key) if key else f"hidden::{path['path'].split('::')[-1]}"
        return name + self.arguments(path["args"])

    def arguments(self, arguments: Json) -> str:
        if not arguments:
            return ""
        kind, data = variant_of(arguments)
        if kind == "parenthesized":
            return f"({', '.join(map(self.type, data['inputs']))}){self.optional(' -> ', data['output'])}"
        return enclose("<", [*map(self.term, data["args"]), *map(self.constraint, data["constraints"])], ">")

    def term(self, term: Json) -> str:
        kind, data = variant_of(term)
        if kind == "type":
            return self.type(data)
        return str(data["expr"] if kind in ("const", "constant") else data)

    def constraint(self, constraint: Json) -> str:
        kind, data = variant_of(constraint["binding"])
        name = constraint["name"]
        return f"{name} = {self.term(data)}" if kind == "equality" else self.bounds(f"{name}: ", data)

    def bounds(self, prefix: str, bounds: Json) -> str:
        return enclose(prefix, sorted(map(self.bound, bounds)), separator=" + ")

    def bound(self, bound: Json) -> str:
        kind, data = variant_of(bound)
        if kind == "trait_bound":
            return self.binder(data) + ("?" if data["modifier"] == "maybe" else "") + self.path(data["trait"])
        return f"use<{', '.join(map(self.term, data))}>" if kind == "use" else str(data)

    def binder(self, owner: Json) -> str:
        return enclose("for<", map(self.parameter, owner["generic_params"]), "> ")

    def generics(self, generics: Json) -> tuple[str, str]:
        """Returns the parameter list, without the parameters that stand for `impl Trait`, and the `where` clause."""
        named = (it for it in generics["params"] if not it["kind"].get("type", {}).get("is_synthetic"))
        predicates = sorted(map(self.predicate, generics["where_predicates"]))
        return enclose("<", map(self.parameter, named), ">"), enclose(" where ", predicates)

    def parameter(self, parameter: Json) -> str:
        kind, data = variant_of(parameter["kind"])
        name: str = parameter["name"]
        if kind == "lifetime":
            return name + enclose(": ", data["outlives"], separator=" + ")
        if kind == "const":
            return f"const {name}: {self.type(data['type'])}" + (f" = {data['default']}" if data["default"] else "")
        return name + self.bounds(": ", data["bounds"]) + self.optional(" = ", data["default"])

    def predicate(self, predicate: Json) -> str:
        kind, data = variant_of(predicate)
        if kind == "lifetime_predicate":
            return f"{data['lifetime']}: {' + '.join(data['outlives'])}"
        return self.binder(data) + self.type(data["type"]) + self.bounds(": ", data["bounds"])


def cargo(workspace: Path, *arguments: str, **variables: str) -> bytes:
    # These two variables would override the flags in .cargo/config.toml.
    inherited = {name: value for name, value in os.environ.items() if name not in ("RUSTFLAGS", "RUSTDOCFLAGS")}
    result = subprocess.run(
        ["cargo", *arguments], cwd=workspace, env=inherited | variables, stdout=subprocess.PIPE, check=False
    )
    if result.returncode != 0:
        sys.exit(result.returncode)
    return result.stdout


def read_metadata(workspace: Path) -> Json:
    return json.loads(cargo(workspace, "metadata", "--no-deps", "--format-version=1"))


def document_workspace(workspace: Path) -> list[Path]:
    """Runs rustdoc on every library in the workspace, with warnings as errors, and returns the JSON files."""
    metadata = read_metadata(workspace)
    directory = Path(metadata["target_directory"])
    targets = (target for package in metadata["packages"] for target in package["targets"])
    files = [
        directory / "doc" / f"{it['name']}.json" for it in targets if it["doc"] and {"lib", "rlib"} & set(it["kind"])
    ]
    for file in files:
        file.unlink(missing_ok=True)

    # JSON output is unstable and needs RUSTC_BOOTSTRAP. Only rustdoc may see that variable, because some build scripts
    # rerun when it changes, and cargo would then recompile everything that depends on them.
    directory.mkdir(parents=True, exist_ok=True)
    wrapper = directory / "unstable-rustdoc"
    wrapper.write_text('#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc "$@"\n')
    wrapper.chmod(0o755)

    # Hidden items are included, because a visible re-export can lead into a hidden module of another crate.
    flags = ["-Dwarnings", "-Zunstable-options", "--output-format=json", "--document-hidden-items", "--cfg=full_docs"]
    selection = ["--workspace", "--no-deps", "--no-default-features", f"--features={FEATURES}"]
    config = f"--config=build.rustdocflags={json.dumps(flags)}"
    cargo(workspace, "doc", "--quiet", "--keep-going", *selection, config, RUSTDOC=str(wrapper))
    return files


def load(files: Iterable[Path]) -> dict[str, Crate]:
    crates = {file.stem: Crate(json.loads(file.read_bytes())) for file in files}
    for version in {crate.document["format_version"] for crate in crates.values()} - {FORMAT_VERSION}:
        print(
            f"warning: rustdoc wrote JSON format {version}, but this script expects format {FORMAT_VERSION}. "
            "If the comparison fails, use the `rust-version` from Cargo.toml.",
            file=sys.stderr,
        )
    return crates
