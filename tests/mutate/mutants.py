# SPDX-License-Identifier: Apache-2.0
"""Finds the conditions and statements of a C file, and builds mutants of them into it.

A condition is an operand of && or ||, a comparison, or what if, while, for or ?: tests. It
is negated, made true or false, or its bound is moved (< and <=, > and >=). A statement is
deleted; declarations and `return VALUE` cannot be. CHECK, MARK, PLANT, calls of invariant
functions and an `if` that guards only one of these are left alone: in a correct program they
do nothing."""
import collections
import dataclasses
import hashlib
import re
from collections.abc import Iterable, Iterator

TOKEN = re.compile(r"""
    (?P<skip> /\*.*?\*/ | //[^\n]* | ^[ \t]*\#(?:\\\n|[^\n])* )
    | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*' | \w+
    | <<=|>>=|->|\+\+|--|<<|>>|&&|\|\||[-+*/%&|^<>=!]= | \S""", re.S | re.M | re.X)
WORD = re.compile(r"[A-Za-z_]\w*")
ASSIGNMENTS = {"=", "+=", "-=", "*=", "/=", "%=", "&=", "|=", "^=", "<<=", ">>="}
BOUNDS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
COMPARISONS = {*BOUNDS, "==", "!="}
INERT = {"CHECK", "STATIC_CHECK", "_Static_assert", "MARK", "PLANT", "sizeof"}
OPENERS, CLOSERS = {"(", "[", "{"}, {")", "]", "}"}


@dataclasses.dataclass(frozen=True)
class Mutant:
    name: str  # FILE:FUNCTION:HASH:OPERATOR; edits elsewhere in the file do not change it
    file: str
    line: int
    start: int  # characters
    end: int
    original: str
    operator: str
    replacement: str
    is_pure: bool  # the replacement can be evaluated beside the original

    def __str__(self) -> str:
        change = "deleted" if self.operator == "delete" else f"-> {self.replacement}"
        return f"{self.file}:{self.line}: {self.original}  {change}  [{self.name}]"


Site = list[Mutant]  # the mutants of one condition or statement


class Parser:
    """Relies on the house layout: a function's body begins with a brace in column 0."""

    def __init__(self, file: str, text: str, assertions: frozenset[str]) -> None:
        self.file, self.text, self.function = file, text, ""
        self.matches = [m for m in TOKEN.finditer(text) if m["skip"] is None]
        self.tokens = [m[0] for m in self.matches]
        self.inert = INERT | assertions | {t for t in self.tokens if "invariant" in t.lower()}
        self.sites: list[Site] = []
        self.seen: collections.Counter[str] = collections.Counter()
        self.partner: dict[int, int] = {}
        opened = []
        for i, token in enumerate(self.tokens):
            if token in OPENERS:
                opened.append(i)
            elif token in CLOSERS:
                self.partner[i] = opened.pop()
                self.partner[self.partner[i]] = i

    def outer(self, lo: int, hi: int) -> Iterator[int]:
        """The tokens that no bracket encloses, opening brackets included."""
        while lo < hi:
            yield lo
            lo = self.partner[lo] + 1 if self.tokens[lo] in OPENERS else lo + 1

    def find(self, lo: int, hi: int, wanted: set[str]) -> list[int]:
        return [i for i in self.outer(lo, hi) if self.tokens[i] in wanted]

    def next_token(self, lo: int, wanted: str) -> int:
        return next(i for i in self.outer(lo, len(self.tokens)) if self.tokens[i] == wanted)

    def source(self, lo: int, hi: int) -> str:
        """On one line and without comments."""
        return "".join(
            (" " if i > lo and self.matches[i - 1].end() < self.matches[i].start() else "")
            + self.tokens[i] for i in range(lo, hi))

    def add_site(self, lo: int, hi: int, replacements: dict[str, str]) -> None:
        original = self.source(lo, hi)
        key = f"{self.function} {original}"
        self.seen[key] += 1
        digest = hashlib.sha256(f"{key} {self.seen[key]}".encode()).hexdigest()[:6]
        start, end = self.matches[lo].start(), self.matches[hi - 1].end()
        is_pure = not re.search(r"\w ?\(|\)\(|\+\+|--|[^=!<>]=[^=]|<<=|>>=", original)
        self.sites.append([
            Mutant(f"{self.file}:{self.function}:{digest}:{operator}", self.file,
                   self.text.count("\n", 0, start) + 1, start, end, original, operator,
                   replacement, is_pure or operator in ("true", "false"))
            for operator, replacement in replacements.items()])

    def add_condition(self, lo: int, hi: int) -> None:
        if "PLANT" in self.tokens[lo:hi] or self.tokens[lo:hi] in (["true"], ["1"], ["0"]):
            return
        replacements = {"negate": f"!({self.source(lo, hi)})", "true": "true", "false": "false"}
        for i in self.find(lo, hi, set(BOUNDS))[:1]:
            replacements["bound"] = (
                f"{self.source(lo, i)} {BOUNDS[self.tokens[i]]} {self.source(i + 1, hi)}")
        self.add_site(lo, hi, replacements)

    def expression(self, lo: int, hi: int, *, is_tested: bool = False) -> None:
        cuts = self.find(lo, hi, {",", ";", "?", ":", *ASSIGNMENTS})
        logical = [] if cuts else self.find(lo, hi, {"&&", "||"})
        if cuts or logical:
            for cut in [*cuts, *logical, hi]:
                self.expression(lo, cut, is_tested=bool(logical) or self.tokens[cut] == "?")
                lo = cut + 1
            return
        if lo == hi:
            return
        inner = lo + (self.tokens[lo] == "!")
        if self.tokens[inner] == "(" and self.partner[inner] == hi - 1:
            self.expression(inner + 1, hi - 1, is_tested=is_tested)
            return
        if is_tested or self.find(lo, hi, COMPARISONS):
            self.add_condition(lo, hi)
        for i in self.find(lo, hi, OPENERS):
            if self.tokens[i - 1] not in self.inert:
                self.expression(i + 1, self.partner[i])

    def simple_statement(self, lo: int) -> int:
        end = self.next_token(lo, ";")
        first, second = self.tokens[lo], self.tokens[lo + 1]
        if lo == end or first in (*self.inert, "static") or (first, second) == ("enum", "{"):
            return end + 1
        is_declaration = WORD.fullmatch(first) and (WORD.fullmatch(second) or second == "*")
        returns_value = first == "return" and second != ";"
        is_void_cast = self.tokens[lo:lo + 3] == ["(", "void", ")"] and end == lo + 4
        if not (returns_value or is_void_cast or (is_declaration and first != "goto")):
            self.add_site(lo, end + 1, {"delete": ";"})
        self.expression(lo + (first == "return"), end)
        return end + 1

    def statement(self, lo: int) -> int:
        """Returns the token after it. Labels and the heads of compound statements count as
        statements of their own."""
        first, second = self.tokens[lo], self.tokens[lo + 1]
        if first in ("{", "}", "else", "do"):
            return lo + 1
        if first == "case" or (WORD.fullmatch(first) and second == ":"):
            return self.next_token(lo, ":") + 1
        if first == "if" and self.tokens[self.partner[lo + 1] + 1] in self.inert:
            after = self.next_token(lo, ";") + 1
            if self.tokens[after] != "else":
                return after
        if first in ("if", "while", "switch") or (second == "(" and "FOREACH" in first):
            self.expression(lo + 2, self.partner[lo + 1], is_tested=first in ("if", "while"))
            return self.partner[lo + 1] + 1
        if first == "for":
            one, two = self.find(lo + 2, self.partner[lo + 1], {";"})
            self.expression(one + 1, two, is_tested=True)
            return self.partner[lo + 1] + 1
        return self.simple_statement(lo)

    def parse(self) -> list[Site]:
        for body in self.find(0, len(self.tokens), {"{"}):
            if self.tokens[body - 1] != ")" or self.text[self.matches[body].start() - 1] != "\n":
                continue
            self.function = self.tokens[self.partner[body - 1] - 1]
            at, sites_before = body + 1, len(self.sites)
            while at < self.partner[body]:
                at = self.statement(at)
            calls = {self.tokens[i - 1] for i in self.find(body + 1, at, {"("})}
            if (len(self.sites) == sites_before and "CHECK" in calls and calls <= self.inert
                    and "return" not in self.tokens[body:at]):
                self.inert.add(self.function)  # it holds nothing but assertions
        return self.sites


def find_sites(file: str, text: str, assertions: frozenset[str] = frozenset()) -> list[Site]:
    return Parser(file, text, assertions).parse()


def draw(sites: Iterable[Site], seed: int) -> list[Mutant]:
    """One mutant of each site, in random order. Each site is as likely to come first as any
    other, and keeps its rank when the code around it changes."""
    def rank(text: str) -> bytes:
        return hashlib.sha256(f"{seed} {text}".encode()).digest()

    ranked = sorted(sites, key=lambda site: rank(site[0].name.rpartition(":")[0]))
    return [min(site, key=lambda mutant: rank(mutant.name)) for site in ranked]


def instrument(text: str, numbered: dict[int, Mutant]) -> str:
    """The file with all these mutants in it, of which runtime.h switches one on. Text is only
    inserted, so mutants may be nested, and lines keep their numbers."""
    inserts: list[tuple[int, int, int, str]] = []
    for number, m in numbered.items():
        if m.operator == "delete":
            before, after = f"{{ if (mutant_runs_statement({number})) ", " }"
        else:
            other = f"!!({m.replacement})" if m.is_pure else "MUTANT_UNKNOWN"
            before = (f"(mutant_is_on({number}) ? !!({m.replacement})"
                      f" : mutant_compare({number}, {other}, !!(")
            after = ")))"
        inserts += [(m.start, 1, -m.end, before), (m.end, 0, -m.start, after)]
    for position, _, _, insert in sorted(inserts, reverse=True):
        text = text[:position] + insert + text[position:]
    return text
