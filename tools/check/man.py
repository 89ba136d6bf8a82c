# SPDX-License-Identifier: Apache-2.0
"""leatd's two man pages, from the same tables as the pages in Markdown (docs.py)."""
import pathlib
import re

BROKER = r""".SH NAME
leatd \- message broker with replicated logs
.SH SYNOPSIS
.B leatd \-\-data
.I DIR
[\fB\-\-config\fR \fIFILE\fR] [\fB\-\-\fISETTING VALUE\fR]...
.br
.B leatd \-\-dev
.SH DESCRIPTION
.B leatd
keeps topics in a directory and serves them to clients of its own protocol and of Kafka's, on one
port.
Alone it is a whole cluster;
.B leat cluster format
writes the settings of one with several brokers.
.PP
Any setting of
.BR leatd.conf (5)
can be given as a flag as well.
.SH OPTIONS
@OPTIONS@
.SH SIGNALS
.TP
.BR SIGTERM ", " SIGINT
hand leadership over and stop. After
.B stop.timeout.ms
the broker ends at once, and replays its journals at the next start.
.TP
.B SIGHUP
read the files with certificates, keys and secrets again, as
.B systemctl reload
does.
.SH EXIT STATUS
.TP
.B 0
after a stop
.TP
.B 1
it cannot start, or its disk fails
.TP
.B 2
wrong command line or configuration
.TP
.B 3
it had to stop before everything was closed
.SH FILES
.TP
.I /etc/leatd/leatd.conf
settings of the unit
.B leatd.service
.TP
.I /etc/leatd/NAME.conf
settings of
.BR leatd@NAME.service ,
for several brokers on one machine
.TP
.IR /var/lib/leatd ", " /var/lib/leatd/NAME
what they keep
.SH SEE ALSO
.BR leat (1),
.BR leatd.conf (5)
"""

SETTINGS = r""".SH NAME
leatd.conf \- settings of the message broker leatd
.SH DESCRIPTION
The file has a line
.I name = value
for each setting. None needs to be set.
.B #
begins a comment, at the start of a line or behind a blank; a value that needs one, or blanks
around it, stands in quotes.
.PP
A setting is looked for on the command line of
.BR leatd (8),
in the environment
.RB ( LEAT_
and the name in capitals, with an underscore for each dot), in this file, and has a default
otherwise.
.PP
Bytes are written with K, M, G or T (powers of 1024), durations with ms, s, m, h, d or w, several
of them in a row if need be (1h30m), or
.BR max ;
plain numbers are bytes and milliseconds.
.PP
.B leatd \-\-check \-\-config
.I FILE \-\-data DIR
refuses what a start would refuse, with the same exit status: 2 for a wrong setting, 1 for a
certificate, secret, host or data directory that does not fit this machine. It does not test
whether ports are free, and reads only the identity of the data directory, so the broker may be
running. A repeated key (the last line counts) and a
.B ;
or
.B //
comment behind a value (it is part of the value) get a warning.
.SH SETTINGS OF THE BROKER
Those marked * can also be changed while it runs, with
.BR "leat config set" .
@CONFIG@
.SH SETTINGS OF TOPICS
They hold for topics on which they are not set.
@TOPIC@
.SH SEE ALSO
.BR leatd (8),
.BR leat (1)
"""


def escaped(text: str) -> str:
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return "\\&" + text if text[:1] in (".", "'") else text


def entry(name: str, text: str) -> str:
    return f".TP\n.B {escaped(name)}\n{escaped(text)}"


def setting(name: str, where: str, fallback: str, text: str) -> str:
    """`where` is what the Markdown page says of the range."""
    where = where.replace("`", "").replace(" \\|", ",")
    known = "; ".join(part for part in (where, fallback and f"default {fallback}") if part)
    return entry(name, text) + (f"\n.br\n({escaped(known)})" if known else "")


def options(root: pathlib.Path) -> str:
    """The flags of leatd that are no settings, from its own table."""
    source = (root / "broker/io/options.c").read_text()
    table = source[source.index("flags[FLAG_COUNT] = {"):]
    rows = re.findall(r'\{"([\w-]+)",\s*(?:NULL|"([^"]*)"),\s*"([^"]*)"\}',
                      table[:table.index("};")])
    return "\n".join(entry(f"--{name} {argument}".rstrip(), text)
                     for name, argument, text in rows)


# As docs.py reads them: name, type, range, default, whether it is dynamic (brokers only), text.
Config = list[tuple[str, str, str, str, bool, str]]
Topic = list[tuple[str, str, str, str, str]]


def pages(root: pathlib.Path, config: Config, topic: Topic) -> dict[str, str]:
    version = re.search(r"^  version: '(.*)'", (root / "meson.build").read_text(), re.M)
    assert version

    def head(name: str, section: int) -> str:
        return (f'.\\" Written by tools/check/docs.py.\n'
                f'.TH {name} {section} "" "leat {version.group(1)}" "Leat"\n')
    broker = "\n".join(setting(name + "*" * dynamic, where, fallback, text)
                       for name, _, where, fallback, dynamic, text in config)
    topics = "\n".join(setting(name, where, fallback, text)
                       for name, _, where, fallback, text in topic)
    return {"deploy/man/leatd.8": head("LEATD", 8) + BROKER.replace("@OPTIONS@", options(root)),
            "deploy/man/leatd.conf.5": head("LEATD.CONF", 5)
            + SETTINGS.replace("@CONFIG@", broker).replace("@TOPIC@", topics)}
