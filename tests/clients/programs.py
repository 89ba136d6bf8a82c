#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The clients: where each comes from, what runs its program, what it can do.

Nothing is taken from anywhere but Debian, PyPI, npm, Go's module proxy and Maven Central, in
the versions that stand here, into build/clients. What a machine cannot install is `Missing`,
with the reason. `programs.py` prints them, their programs and what tests those.
"""
import dataclasses
import fcntl
import pathlib
import shutil
import subprocess
import zipfile

HERE = pathlib.Path(__file__).resolve().parent
CACHE = HERE.parents[1] / "build/clients"
ALL_CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
DEBIAN_PYTHON = "/usr/bin/python3"  # Debian's modules are for Debian's interpreter
# Tests parse standard output, where a JVM prints its own warnings by default. One of them is that
# another JVM, in another PID namespace, has locked the file for performance counters.
JAVA = ("java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
        "-Xlog:disable", "-Xlog:all=warning:stderr")


class Missing(Exception):
    pass


def run(*command, folder=None):
    command = list(map(str, command))
    if shutil.which(command[0]) is None:
        raise Missing(f"{command[0]} is not installed")
    try:
        done = subprocess.run(command, cwd=folder, text=True, capture_output=True, timeout=600)
    except subprocess.TimeoutExpired:
        raise Missing(f"{' '.join(command[:3])} took too long") from None
    if done.returncode != 0:
        said = (done.stderr.strip() or done.stdout.strip() or "?").splitlines()[-1]
        raise Missing(f"{' '.join(command[:3])} failed: {said}")
    return done.stdout


def build_program(*command, folder=None):
    """A compiler may be missing, but an error in our own program is a failure."""
    if shutil.which(command[0]) is None:
        raise Missing(f"{command[0]} is not installed")
    subprocess.run(list(map(str, command)), cwd=folder, check=True, timeout=1200)


def installed(name, version, install):
    """A folder of the cache that `install(folder)` has filled, once for each version; tests that
    run side by side wait for each other."""
    folder = CACHE / name
    mark = folder / ".installed"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not mark.exists() or mark.read_text() != version:
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(parents=True)
            install(folder)
            mark.write_text(version)
    return folder


def place(program):
    """The cache's folder for what is built of a program."""
    return "-".join(program.relative_to(HERE).with_suffix("").parts)


def kcat(program):
    run("kcat", "-V")
    return "sh", program


def debian_module(module):
    def ready(program):
        run(DEBIAN_PYTHON, "-c", f"import {module}")
        return DEBIAN_PYTHON, program
    return ready


def pip(*pins):
    def install(folder):
        run(DEBIAN_PYTHON, "-m", "venv", folder)
        run(folder / "bin/pip", "install", "--quiet", *pins)

    def ready(program):
        name = pins[0].replace("==", "-")
        return installed(name, " ".join(pins), install) / "bin/python", program
    return ready


def compiled(source):
    """librdkafka as Debian has it."""
    def install(folder):
        flags = run("pkg-config", "--cflags", "--libs", "rdkafka").split()
        build_program("cc", "-Wall", "-Wextra", "-Werror", "-O2", source, "-o", folder / "client",
                      *flags)

    return (installed(place(source), source.read_text(), install) / "client",)


def npm(program):
    source = program.parent

    def install(folder):
        for name in ("package.json", "package-lock.json", program.name):
            shutil.copy(source / name, folder)
        run("npm", "ci", "--silent", "--no-audit", "--no-fund", folder=folder)

    version = (source / "package.json").read_text() + program.read_text()
    return "node", installed(place(source), version, install) / program.name


def go(program):
    source = program.parent

    def install(folder):
        run("go", "list", "-deps", ".", folder=source)  # downloads what the build needs
        build_program("go", "build", "-o", folder / "client", ".", folder=source)

    version = (source / "go.mod").read_text() + program.read_text()
    return (installed(place(source), version, install) / "client",)


def telegraf():
    """With only the plugins that the test uses. The whole takes many minutes to build."""
    package = "github.com/influxdata/telegraf/cmd/telegraf@v1.37.2"
    tags = ("custom,inputs.mqtt_consumer,inputs.tail,outputs.mqtt,outputs.file,parsers.influx,"
            "serializers.influx")

    def install(folder):
        run("env", f"GOBIN={folder}", "go", "install", "-tags", tags, package, folder=folder)

    return installed("telegraf", package + tags, install) / "telegraf"


def archive_classes(folder, version):
    """Class data sharing halves the CPU time of each start. It needs the jars at the front of the
    class path."""
    home = pathlib.Path(shutil.which("java")).resolve().parents[1]
    with zipfile.ZipFile(folder / f"jars/kafka-clients-{version}.jar") as jar:
        names = [name.removesuffix(".class") for name in jar.namelist() if name.endswith(".class")]
    (folder / "classlist").write_text((home / "lib/classlist").read_text() + "\n".join(names))
    run(*JAVA, "-Xshare:dump", f"-XX:SharedClassListFile={folder}/classlist",
        f"-XX:SharedArchiveFile={folder}/classes.jsa", "-cp", f"{folder}/jars/*")


def java(version):
    """The command's last word is the class to run: Kafka's tools lie beside it."""
    def ready(program):
        def install(folder):
            run("mvn", "-q", "-B", "-f", program.parent / "pom.xml", "dependency:copy-dependencies",
                f"-Dkafka.version={version}", f"-DoutputDirectory={folder}/jars")
            build_program("javac", "-nowarn", "-d", folder, "-cp", f"{folder}/jars/*", program)
            archive_classes(folder, version)

        folder = installed(f"java-{version}", version + program.read_text(), install)
        return (*JAVA, f"-XX:SharedArchiveFile={folder}/classes.jsa", "-cp",
                f"{folder}/jars/*:{folder}", "Client")
    return ready


def maven_project(source):
    """A folder with the programs of `source`, compiled, and the libraries of its pom.xml in jars/."""
    pom, programs = source / "pom.xml", sorted(source.glob("*.java"))

    def install(folder):
        run("mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies",
            f"-DoutputDirectory={folder}/jars")
        build_program("javac", "-nowarn", "-d", folder, "-cp", f"{folder}/jars/*", *programs)

    return installed(place(source), "".join(path.read_text() for path in (pom, *programs)), install)


def beside_kafkajs(program):
    """With the packages that the larger program has."""
    packages = pathlib.Path(npm(HERE / "kafkajs/client.js")[1]).parent / "node_modules"
    return "env", f"NODE_PATH={packages}", "node", program


def beside_java(program):
    """With the libraries that the larger program has."""
    *command, libraries, _ = java("4.4.0")(HERE / "java/Client.java")
    folder = installed(place(program), libraries + program.read_text(), lambda folder:
                       build_program("javac", "-nowarn", "-d", folder, "-cp", libraries, program))
    return *command, f"{libraries}:{folder}", program.stem


@dataclasses.dataclass
class Client:
    program: str             # its file in this folder: the name of its test
    install: callable        # installs what is missing; returns the command
    codecs: tuple = ALL_CODECS
    idempotent: bool = True  # a retry never stores a record twice
    waits: bool = True       # for a broker to come back, when it was the only one
    administers: bool = True
    rereads: bool = False    # some records again when members of a group come and go
    recreated: str = ""      # why its producer does not go on when the topic is made again
    cannot: tuple = ()       # lines of `admin` that it has no means to print
    config_tool: str = ""    # Kafka's console tools come with it; this one has moved

    def ready(self):
        return self.install(HERE / self.program)


CLIENTS = {
    "kcat": Client("kcat.sh", kcat, waits=False, administers=False,
                   recreated="it holds input back, so nobody knows when to begin"),
    "librdkafka": Client("librdkafka.c", compiled, administers=False),
    "python3-kafka": Client("python_kafka.py", debian_module("kafka"), idempotent=False,
                            cannot=("reset 7",)),
    "python3-confluent-kafka": Client("python_confluent.py", debian_module("confluent_kafka"),
                                      cannot=("committed 300", "reset 7", "listed false")),
    "confluent-kafka": Client("python_confluent.py", pip("confluent-kafka==2.16.1")),
    "aiokafka": Client("python_aiokafka.py", pip("aiokafka==0.14.0", "cramjam==2.14.0"),
                       cannot=("state empty", "reset 7", "listed false")),
    "kafkajs": Client("kafkajs/client.js", npm, codecs=("none", "gzip")),
    "kafka-go": Client("kafka-go/main.go", go, idempotent=False, administers=False, rereads=True),
    "franz-go": Client("franz-go/main.go", go,
                       recreated="its program has to give up the old topic first"),
    "java-3.9": Client("java/Client.java", java("3.9.2"),
                       config_tool="kafka.admin.ConfigCommand"),
    "java-4": Client("java/Client.java", java("4.4.0"),
                     config_tool="org.apache.kafka.tools.ConfigCommand"),
}

# Programs that only ask whether they may: access/README.md.
ACCESS = {
    "librdkafka": ("access/librdkafka.c", compiled),
    "confluent-kafka": ("access/confluent.py", pip("confluent-kafka==2.16.1")),
    "python3-kafka": ("access/kafka_python.py", debian_module("kafka")),
    "aiokafka": ("access/aio_kafka.py", CLIENTS["aiokafka"].install),
    "kafkajs": ("access/kafkajs.js", beside_kafkajs),
    "franz-go": ("access/franz-go/main.go", go),
    "sarama": ("access/sarama/main.go", go),
    "java-4": ("access/Access.java", beside_java),
}

# Group members that report their rebalance callbacks: members/README.md.
MEMBERS = {
    "confluent-kafka": ("members/confluent.py", CLIENTS["confluent-kafka"].install),
    "franz-go": ("members/franz-go/main.go", go),
    "java-4": ("members/Member.java", beside_java),
}

# Transactional producers: transactions/README.md.
TRANSACTIONS = {
    "confluent-kafka": ("transactions/confluent.py", CLIENTS["confluent-kafka"].install),
    "franz-go": ("transactions/franz-go/main.go", go),
    "java-4": ("transactions/Transactions.java", beside_java),
    "sarama": ("transactions/sarama/main.go", go),
    "kafkajs": ("transactions/kafkajs.js", beside_kafkajs),
    "aiokafka": ("transactions/aio_kafka.py", CLIENTS["aiokafka"].install),
}

# Writers and readers with default settings: history/README.md. Meson builds the one for libleat.
HISTORY = {
    "librdkafka": ("history/confluent.py", CLIENTS["confluent-kafka"].install),
    "franz-go": ("history/franz-go/main.go", go),
    "java": ("history/History.java", beside_java),
}

# Their tests are in the suite `rare`.
RARE = ("aiokafka", "java-3.9", "kafka-go", "python3-confluent-kafka", "sarama")
RARE_PROGRAMS = ("transactions/Transactions.java", "transactions/kafkajs.js")

if __name__ == "__main__":
    programs = [(name, client.program, client.install, "test_clients.py")
                for name, client in CLIENTS.items()]
    programs += [(name, *program, "test_access.py") for name, program in ACCESS.items()]
    programs += [(name, *program, "test_consumer_protocol.py") for name, program in MEMBERS.items()]
    programs += [(name, *program, "test_transactions.py") for name, program in TRANSACTIONS.items()]
    for name, program, _, test in programs:
        is_rare = name in RARE or program in RARE_PROGRAMS
        print(name, program, test, "rare" if is_rare else "clients")
