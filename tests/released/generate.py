"""Writes a Rust file that uses the documented API of a release, so that it stops compiling when that API breaks.

In a clean checkout of the release, on Linux and x86-64:

    RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS='-Z unstable-options --output-format json --document-hidden-items' \
        cargo doc --no-deps --lib --workspace
    python3 tests/released/generate.py target/doc COMMIT > tests/released/as_of_COMMIT.rs

The output imports every documented path, calls every function and method with its signature, matches every enum, builds
every struct whose fields are all public, reads the public fields of the others, implements every trait with only its
required items, and requires the trait implementations of types without parameters. The lengths of constant arrays are
left open, since lists such as those of faults and formats grow. What cannot be written outside the crates is listed on
stderr. What another generated file in this folder already pins is left out. Written for the rustdoc JSON of Rust 1.95.
"""

import json
import re
import sys
from collections import defaultdict, deque
from pathlib import Path

CRATES = ["sibcheck", "sibcheck_checkers", "sibcheck_clocks"]
# Hidden items that the manual or the examples use.
USED = {f"sibcheck::{path}" for path in """campaign::Campaign campaign::Failure campaign::run_and_judge campaign::shrink_failure
    interrupt::Interrupt nodes::Serves plans::Shape stores::faulty::Flaw workloads::Registers workloads::Siblings""".split()}
# Crates whose items count only where one of the above re-exports them.
INTERNAL = [f"sibcheck_{name}" for name in "base built_in campaign checkers_core demo libraries oracles process programs ptrace reports search server simulator stores".split()]
PRELUDE = set(
    "AsRef Box Clone Copy Default DoubleEndedIterator Eq ExactSizeIterator Extend Fn FnMut FnOnce From FromIterator Into "
    "IntoIterator Iterator Option Ord PartialEq PartialOrd Send Sized String Sync TryFrom Vec".split()
)
# Public paths of foreign items whose definitions are in private modules. Others are found as `crate::module::Name`.
FOREIGN = {
    "core::result::Result": "Result",
    "core::sync::atomic::AtomicBool": "std::sync::atomic::AtomicBool",
    "serde_json::number::Number": "serde_json::Number",
    "serde_json::value::Value": "serde_json::Value",
    "serde_json::map::Map": "serde_json::Map",
    "serde_json::error::Error": "serde_json::Error",
}
# The crates that the tests can name.
DEPENDENCIES = {"std", "anstyle", "arbitrary", "clap", "compact_str", "proptest", "serde", "serde_json", "strum", "toml"}
FACADES = {"core": "std", "alloc": "std", "serde_core": "serde", "clap_builder": "clap"}
# Traits whose implementations are not part of the API: unstable ones, and auto traits other than Send and Sync.
IGNORED_TRAITS = set("Drop Freeze RefUnwindSafe StructuralPartialEq TrivialClone Unpin UnsafeUnpin UnwindSafe".split())


class Unnameable(Exception):
    """A type or trait has no path that a user can write."""


def tagged(value):
    """Returns the tag and the content of a serialized Rust enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def is_hidden(item):
    return "doc(hidden)" in str(item["attrs"])


def angled(parts):
    return f"<{', '.join(parts)}>" if parts else ""


class Api:
    """The rustdoc JSON of all crates. An item is identified by its crate and its id."""

    def __init__(self, folder):
        self.docs = {crate: json.loads((folder / f"{crate}.json").read_text()) for crate in CRATES + INTERNAL}
        self.definitions = {
            (tuple(summary["path"]), summary["kind"]): (crate, int(id))
            for crate, doc in self.docs.items()
            for id, summary in doc["paths"].items()
            if summary["crate_id"] == 0
        }
        # The paths of each module's members, and the shortest path of each item.
        self.members, self.path, self.promised = defaultdict(list), {}, set()
        # Hidden items are not promised, but signatures need their paths.
        for with_hidden in (False, True):
            queue = deque((crate, (crate, self.docs[crate]["root"])) for crate in CRATES)
            while queue:
                path, module = queue.popleft()
                for name, key in sorted(self.children(module, with_hidden), key=lambda child: child[0]):
                    if not with_hidden or f"{path}::{name}" in USED:
                        self.members[path].append(name)
                        self.promised.add(key)
                    if key:
                        self.path.setdefault(key, f"{path}::{name}")
                        if "module" in self.item(key)["inner"]:
                            queue.append((f"{path}::{name}", key))

    def item(self, key):
        return self.docs[key[0]]["index"][str(key[1])]

    def resolve(self, crate, id):
        """Returns the item that an id means in a crate, or None if it is defined elsewhere."""
        doc = self.docs[crate]
        if doc["index"].get(str(id), {}).get("crate_id") == 0:
            return crate, id
        summary = doc["paths"].get(str(id))
        key = summary and self.definitions.get((tuple(summary["path"]), summary["kind"]))
        return key if key and str(key[1]) in self.docs[key[0]]["index"] else None

    def children(self, key, with_hidden):
        """Yields the names in a module or enum with their items, following re-exports."""
        crate, (_, inner) = key[0], tagged(self.item(key)["inner"])
        for id in inner.get("items", inner.get("variants")):
            item = self.item((crate, id))
            kind, use = tagged(item["inner"])
            target = kind == "use" and self.resolve(crate, use["id"])
            if not with_hidden and (is_hidden(item) or target and is_hidden(self.item(target))):
                continue
            if kind == "use" and use["is_glob"]:
                yield from self.children(target, with_hidden)
            elif kind == "use" and use["name"] != "_":
                yield use["name"], target
            elif kind not in ("use", "impl") and not (kind == "module" and use["is_stripped"]):
                yield item["name"], (crate, id)


class Syntax:
    """Renders the types of one crate's JSON as Rust source."""

    def __init__(self, api, crate, self_type="Self", elided=None):
        self.api, self.crate, self.self_type, self.elided = api, crate, self_type, elided

    def name(self, id):
        if key := self.api.resolve(self.crate, id):
            if key in self.api.path:
                return self.api.path[key]
            raise Unnameable(self.api.item(key)["name"])
        path = self.api.docs[self.crate]["paths"].get(str(id), {}).get("path", ["a private item"])
        root = FACADES.get(path[0], path[0])
        if "::".join(path) in FOREIGN:
            return FOREIGN["::".join(path)]
        if root not in DEPENDENCIES:
            raise Unnameable("::".join(path))
        if root == "std" and path[-1] in PRELUDE:
            return path[-1]
        return "::".join([root, *([] if root == "clap" else path[1:-1][:1]), path[-1]])

    def path(self, path):
        return self.name(path["id"]) + self.arguments(path["args"])

    def lifetime(self, name):
        return self.elided if self.elided and name in (None, "'_") else name

    def arguments(self, arguments):
        if not arguments:
            return ""
        kind, inner = tagged(arguments)
        if kind == "parenthesized":
            return self.callable(inner["inputs"], inner["output"])
        parts = []
        for kind, argument in map(tagged, inner["args"]):
            render = {"lifetime": self.lifetime, "type": self.type, "const": lambda const: const["expr"]}
            parts.append(render[kind](argument))
        for constraint in inner["constraints"]:
            kind, binding = tagged(constraint["binding"])
            bound = f" = {self.type(binding['type'])}" if kind == "equality" else f": {self.bounds(binding)}"
            parts.append(constraint["name"] + bound)
        return angled(parts)

    def callable(self, inputs, output):
        # Lifetimes are elided anew in the signature of a closure or function pointer.
        inner = Syntax(self.api, self.crate, self.self_type)
        return f"({', '.join(map(inner.type, inputs))})" + (f" -> {inner.type(output)}" if output else "")

    def binder(self, parameters):
        return f"for{angled([parameter['name'] for parameter in parameters])} " if parameters else ""

    def bounds(self, bounds):
        parts = []
        for kind, bound in map(tagged, bounds):
            if kind == "trait_bound":
                maybe = "?" if bound["modifier"] == "maybe" else ""
                parts.append(self.binder(bound["generic_params"]) + maybe + self.path(bound["trait"]))
            elif kind == "outlives":
                parts.append(self.lifetime(bound))
            else:
                parts.append(f"use<{', '.join(self.lifetime(tagged(captured)[1]) for captured in bound)}>")
        return " + ".join(parts)

    def type(self, type):
        kind, inner = tagged(type)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic":
                return self.self_type if inner == "Self" else inner
            case "primitive":
                return "!" if inner == "never" else inner
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' * (len(inner) == 1)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                parts = [self.binder(one["generic_params"]) + self.path(one["trait"]) for one in inner["traits"]]
                return "dyn " + " + ".join(parts + ([self.lifetime(inner["lifetime"])] if inner["lifetime"] else []))
            case "function_pointer":
                inputs = [type for _, type in inner["sig"]["inputs"]]
                return self.binder(inner["generic_params"]) + "fn" + self.callable(inputs, inner["sig"]["output"])
            case "borrowed_ref":
                lifetime, target = self.lifetime(inner["lifetime"]), self.type(inner["type"])
                if tagged(inner["type"])[0] in ("dyn_trait", "impl_trait") and " + " in target:
                    target = f"({target})"
                return "&" + (f"{lifetime} " if lifetime else "") + "mut " * inner["is_mutable"] + target
            case "qualified_path":
                base, name = self.type(inner["self_type"]), inner["name"] + self.arguments(inner["args"])
                if inner["trait"] and (inner["trait"]["path"] or not base.isidentifier()):
                    return f"<{base} as {self.path(inner['trait'])}>::{name}"
                return f"{base}::{name}"
        raise Unnameable(kind)

    def generics(self, *all_generics):
        """Returns the parameters, the names of those that are no lifetimes, and the predicates."""
        lifetimes, others, names, predicates = [], [], [], []
        for generics in all_generics:
            for parameter in generics["params"]:
                name, (kind, inner) = parameter["name"], tagged(parameter["kind"])
                if kind == "lifetime":
                    lifetimes.append(name + (": " + " + ".join(inner["outlives"]) if inner["outlives"] else ""))
                elif kind == "const":
                    others.append(f"const {name}: {self.type(inner['type'])}")
                    names.append(name)
                elif not inner["is_synthetic"]:
                    others.append(name + (f": {self.bounds(inner['bounds'])}" if inner["bounds"] else ""))
                    names.append(name)
            for kind, inner in map(tagged, generics["where_predicates"]):
                if kind == "lifetime_predicate":
                    predicates.append(f"{inner['lifetime']}: {' + '.join(inner['outlives'])}")
                else:
                    subject = self.binder(inner["generic_params"]) + self.type(inner["type"])
                    predicates.append(f"{subject}: {self.bounds(inner['bounds'])}")
        return lifetimes + others, names, predicates


def where(predicates):
    return f" where {', '.join(predicates)}" if predicates else ""


def applied(path, generics):
    """Returns a path with the item's own parameters as arguments."""
    return path + angled([parameter["name"] for parameter in generics["params"]])


def is_exhaustive(item):
    return "non_exhaustive" not in item["attrs"]


class Writer:
    """Writes the uses of one item."""

    def __init__(self, api, key):
        self.api, self.crate, self.path, self.item = api, key[0], api.path[key], api.item(key)
        self.syntax, self.lines = Syntax(api, self.crate), []

    def member(self, id):
        return self.api.item((self.crate, id))

    def add(self, what, write, *arguments):
        try:
            self.lines.append(write(*arguments))
        except Unnameable as error:
            print(f"{self.path}: {what} is left out, since {error} has no public path", file=sys.stderr)

    def uses(self):
        kind, inner = tagged(self.item["inner"])
        if kind == "function":
            self.add("the call", self.call, self.syntax, self.path, self.item, [])
        elif kind in ("constant", "static"):
            self.add("the type", self.constant, self.syntax, self.path, inner["type"], [])
        elif kind == "type_alias" and not inner["generics"]["params"]:
            self.add("the type", lambda: f"fn alias(v: {self.path}) -> {self.syntax.type(inner['type'])} {{ v }}")
        elif kind == "trait":
            self.trait(inner)
        elif kind in ("struct", "enum"):
            self.add("the shape", self.struct if kind == "struct" else self.enum, inner)
            self.impls(inner["impls"])
        return [line for line in self.lines if line]

    def function(self, syntax, name, generics, signature, body):
        parameters, _, predicates = syntax.generics(*generics)
        return f"fn {name}{angled(parameters)}{signature}{where(predicates)} {{ {body} }}"

    def call(self, syntax, callee, item, outer):
        """Returns a function with the same signature that calls the item."""
        function = item["inner"]["function"]
        inputs, output = function["sig"]["inputs"], function["sig"]["output"]
        parameters, _, predicates = syntax.generics(*outer, function["generics"])
        types, result = [syntax.type(type) for _, type in inputs], syntax
        receiver = inputs[0][1].get("borrowed_ref") if inputs and inputs[0][0] == "self" else None
        if receiver and output:
            # Elided lifetimes in a method's result are those of `self`.
            result = Syntax(self.api, self.crate, syntax.self_type, receiver["lifetime"] or "'s")
            if not receiver["lifetime"] and (len(inputs) > 1 or "'" in types[0]):
                types[0], parameters = "&'s " + types[0][1:], ["'s", *parameters]
            elif not receiver["lifetime"]:
                result = syntax
        own = syntax.generics(function["generics"])[1]
        arguments = [f"a{at}" for at in range(len(inputs))]
        body = f"{callee}{'::' * bool(own)}{angled(own)}({', '.join(arguments)})"
        try:
            returns = f" -> {result.type(output)}" if output else ""
        except Unnameable:
            returns, body = "", f"let _ = {body};"
        declared = ", ".join(f"{argument}: {type}" for argument, type in zip(arguments, types))
        const = "const " * function["header"]["is_const"]
        name = f"f{len(self.lines)}{angled(parameters)}"
        return f"{const}fn {name}({declared}){returns}{where(predicates)} {{ {body} }}"

    def constant(self, syntax, path, type, generics):
        type = {"array": {**type["array"], "len": "_"}} if "array" in type else type
        return self.function(syntax, f"c{len(self.lines)}", generics, "()", f"let _: {syntax.type(type)} = {path};")

    def fields(self, kind):
        """Returns the public fields with their types, whether they are all, and whether they form a tuple."""
        tag, inner = tagged(kind)
        ids = inner if tag == "tuple" else inner["fields"] if inner else []
        complete = None not in ids and not (tag != "tuple" and inner and inner["has_stripped_fields"])
        fields = [self.member(id) for id in ids if id is not None]
        return [(field["name"], field["inner"]["struct_field"]) for field in fields], complete, tag

    def type_or_any(self, syntax, type):
        try:
            return syntax.type(type)
        except Unnameable:
            return "_"

    def shape(self, tag, fields, rest=()):
        """Returns the part of a pattern or constructor after the path."""
        if tag == "tuple" and not rest:
            return f"({', '.join(f'v{at}' for at in range(len(fields)))})"
        named = [f"{'r#' * (name == 'type')}{name}: v{at}" for at, (name, _) in enumerate(fields)]
        return f" {{ {', '.join([*named, *rest])} }}" if named or rest else ""

    def struct(self, struct):
        type = applied(self.path, struct["generics"])
        syntax = Syntax(self.api, self.crate, type)
        fields, complete, tag = self.fields(struct["kind"])
        complete = complete and is_exhaustive(self.item)
        types = [self.type_or_any(syntax, type) for _, type in fields]
        if complete and "_" not in types:
            signature = f"({', '.join(f'v{at}: {type}' for at, type in enumerate(types))}) -> {type}"
            return self.function(syntax, "build", [struct["generics"]], signature, self.path + self.shape(tag, fields))
        pattern = self.path + self.shape(tag, fields, [] if complete else [".."])
        body = f"let {pattern} = v;" + "".join(f" let _: {type} = v{at};" for at, type in enumerate(types))
        return fields and self.function(syntax, "read", [struct["generics"]], f"(v: {type})", body)

    def enum(self, enum):
        type = applied(self.path, enum["generics"])
        syntax, arms = Syntax(self.api, self.crate, type), []
        for variant in map(self.member, enum["variants"]):
            fields, complete, tag = self.fields(variant["inner"]["variant"]["kind"])
            shape = self.shape(tag, fields, [] if complete and is_exhaustive(variant) else [".."])
            types = "".join(f" let _: {self.type_or_any(syntax, type)} = v{at};" for at, (_, type) in enumerate(fields))
            arms.append(f"\n        Enum::{variant['name']}{shape} => {{{types}{' ' * bool(types)}}}")
        if not is_exhaustive(self.item) or enum["has_stripped_variants"]:
            arms.append("\n        _ => {}")
        body = f"use {self.path} as Enum; match v {{{''.join(arms)}\n    }}"
        return self.function(syntax, "matches", [enum["generics"]], f"(v: {type})", body)

    def members(self, syntax, prefix, ids, generics):
        for item in filter(lambda item: not is_hidden(item), map(self.member, ids)):
            kind, inner = tagged(item["inner"])
            if kind == "function":
                self.add(item["name"], self.call, syntax, prefix + item["name"], item, generics)
            elif kind == "assoc_const":
                self.add(item["name"], self.constant, syntax, prefix + item["name"], inner["type"], generics)

    def impls(self, ids):
        traits = defaultdict(set)
        for impl in (self.member(id)["inner"]["impl"] for id in ids):
            try:
                type = self.syntax.type(impl["for"])
                syntax = Syntax(self.api, self.crate, type)
                if not impl["trait"]:
                    self.members(syntax, f"<{type}>::", impl["items"], [impl["generics"]])
                elif not (impl["blanket_impl"] or impl["is_negative"] or "'_" in type):
                    parameters = impl["generics"]["params"]
                    if impl["trait"]["path"].split("::")[-1] in IGNORED_TRAITS or "&" in type:
                        continue
                    if all("lifetime" in parameter["kind"] for parameter in parameters) and "'" not in type:
                        bound = Syntax(self.api, self.crate, type, "'x").path(impl["trait"])
                        traits[type].add(syntax.binder(parameters + [{"name": "'x"}] * ("'x" in bound)) + bound)
            except Unnameable as error:
                if not impl["trait"]:
                    print(f"{self.path}: methods are left out, since {error} has no public path", file=sys.stderr)
        # A predicate without parameters is an error if it does not hold.
        predicates = [f"{type}: {' + '.join(sorted(bounds))}" for type, bounds in sorted(traits.items())]
        self.lines.append(predicates and f"fn traits(){where(predicates)} {{}}")

    def trait(self, trait):
        name = applied(self.path, trait["generics"])
        bound = {"trait_bound": {"trait": {"id": self.item["id"], "args": None}, "generic_params": [], "modifier": "none"}}
        bound["trait_bound"]["trait"]["args"] = {"angle_bracketed": {"constraints": [], "args": [
            {"lifetime": parameter["name"]} if "lifetime" in parameter["kind"] else {"type": {"generic": parameter["name"]}}
            for parameter in trait["generics"]["params"]
        ]}}
        this = {"name": "This", "kind": {"type": {"bounds": [bound], "is_synthetic": False}}}
        generics = [trait["generics"], {"params": [this], "where_predicates": []}]
        self.members(Syntax(self.api, self.crate, "This"), f"<This as {name}>::", trait["items"], generics)
        if trait["is_dyn_compatible"] and not any("assoc_type" in self.member(id)["inner"] for id in trait["items"]):
            self.add("the object", self.function, self.syntax, "object", [trait["generics"]], f"(_: &dyn {name})", "")
        # A trait without items may be an alias for its bounds, with a blanket implementation.
        if trait["items"] or not any("generic" in self.member(id)["inner"]["impl"]["for"] for id in trait["implementations"]):
            self.add("the implementation", self.implementation, trait, name)

    def implementation(self, trait, name):
        """Returns an implementation with only the required items. Each associated type is a parameter."""
        syntax, items, types = self.syntax, [], []
        parameters, _, predicates = syntax.generics(trait["generics"])
        if trait["bounds"]:
            predicates.append(f"Self: {syntax.bounds(trait['bounds'])}")
        for item in map(self.member, trait["items"]):
            kind, inner = tagged(item["inner"])
            if kind == "assoc_type":
                types.append(f"T{item['name']}")
                if inner["bounds"]:
                    binder = syntax.binder(inner["generics"]["params"])
                    predicates.append(f"{binder}{types[-1]}: {syntax.bounds(inner['bounds'])}")
                own, _, own_predicates = syntax.generics(inner["generics"])
                items.append(f"type {item['name']}{angled(own)} = {types[-1]}{where(own_predicates)};")
            elif kind == "assoc_const" and inner["value"] is None:
                items.append(f"const {item['name']}: {syntax.type(inner['type'])} = todo!();")
            elif kind == "function" and not inner["has_body"]:
                inputs = [f"{'self' if name == 'self' else '_'}: {syntax.type(type)}" for name, type in inner["sig"]["inputs"]]
                output = inner["sig"]["output"]
                signature = f"({', '.join(inputs)})" + (f" -> {syntax.type(output)}" if output else "")
                body = "std::iter::empty()" if " -> impl Iterator" in signature else "todo!()"
                body = "()" if signature.endswith(" -> impl serde::ser::Serialize") else body
                items.append(self.function(syntax, item["name"], [inner["generics"]], signature, body))
        # Predicates name the parameters, since `Self::Name` would make the implementation depend on itself.
        predicates = [re.sub(rf"(Self|<Self as {re.escape(name)}>)::", "T", one) for one in predicates]
        # A further parameter keeps the compiler from evaluating the constants and the predicates on `Self`.
        types.append("Any")
        lines = [f"struct Own{angled(types)}({', '.join(types)});"]
        lines.append(f"impl{angled(parameters + types)} {name} for Own{angled(types)}{where(predicates)} {{")
        return "\n    ".join([*lines, *(f"    {item}" for item in items), "}"])


def parse(text):
    """Returns the names that a generated file imports from each module, and its uses of each item."""
    imports = re.findall(r"(?m)^use (\S+)::\{(.*)\};$", text)
    blocks = re.findall(r"(?ms)^// (\S+)\nconst _: \(\) = \{\n(.*?)^\};$", text)
    return (
        {module: re.findall(r"(\w+) as _", names) for module, names in imports},
        # An implementation stays with its struct.
        {path: re.split(r"\n    (?=fn |const fn |struct )", block.strip()) for path, block in blocks},
    )


def unnumbered(use):
    """Returns a use without the number of its function, which shifts when a member is added."""
    return re.sub(r"^((?:const )?fn [cf])\d+", r"\1", use)


def write_new(commit, members, uses):
    """Prints the imports and uses that no other generated file has."""
    pinned = set()
    for file in Path(__file__).parent.glob("as_of_*.rs"):
        if file.stem != f"as_of_{commit}":
            its_members, its_uses = parse(file.read_text())
            pinned.update((module, name) for module, names in its_members.items() for name in names)
            pinned.update(unnumbered(use) for lines in its_uses.values() for use in lines)
    print(f"//! The public API of {commit}, except what other files pin. Generated by `generate.py`; never edit it.")
    print("//!\n//! If this file does not compile, a change breaks users' code: make that change in a compatible way.")
    print("#![allow(warnings, unused, deprecated, clippy::all, clippy::pedantic, clippy::restriction)]")
    for module, names in sorted(members.items()):
        if new := [f"{name} as _" for name in dict.fromkeys(names) if (module, name) not in pinned]:
            print(f"\nuse {module}::{{{', '.join(new)}}};")
    for path, lines in sorted(uses.items()):
        if new := [f"    {line}\n" for line in lines if unnumbered(line) not in pinned]:
            print(f"\n// {path}\nconst _: () = {{\n{''.join(new)}}};")


def main(folder, commit):
    api, uses = Api(Path(folder)), defaultdict(list)
    for key, path in api.path.items():
        if key in api.promised:
            uses[path] += Writer(api, key).uses()
    write_new(commit, api.members, uses)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
