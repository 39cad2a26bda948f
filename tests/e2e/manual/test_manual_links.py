"""The pages that alerts, errors and help texts name exist, also for the last release."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
LINK = re.compile(r"\bdocs/[\w/-]+\.md(?:#[\w-]+)?")
SOURCES = ["broker/**/*.[ch]pp", "rules/**/*.[ch]pp", "load/**/*.[ch]pp", "console/*.js",
           "proto/*.proto", "k8s/**/*.yaml", "tools/*.sh", "tools/*.yaml"]
# What the programs and alerts of the last release print.
RELEASED = """
    docs/concepts/rules.md
    docs/develop/alibaba-cloud.md
    docs/develop/amqp.md
    docs/develop/bridges.md
    docs/develop/commands.md
    docs/develop/embedded-queue.md
    docs/develop/http-api.md
    docs/develop/kafka.md
    docs/develop/mqtt5.md
    docs/develop/rocketmq.md
    docs/develop/topics.md
    docs/develop/webhooks.md
    docs/operate/cluster-without-database.md
    docs/operate/cluster.md
    docs/operate/console.md
    docs/operate/database.md
    docs/operate/kubernetes.md
    docs/operate/load-testing.md
    docs/operate/migration.md
    docs/operate/monitoring.md
    docs/operate/storage.md
    docs/reference/kubernetes.md
    docs/reference/load-generator.md
    docs/reference/rules.md
    docs/security/access-control.md
    docs/security/authentication.md
    docs/security/external-grants.md
    docs/security/rate-limits.md
    docs/start/installation.md
""".split()


def works(link):
    page, _, anchor = link.partition("#")
    if not (ROOT / page).is_file():
        return False
    headings = re.findall(r"^#+ (.+)$", (ROOT / page).read_text().lower(), re.M)
    return not anchor or anchor in [re.sub(r"[^\w -]", "", h).replace(" ", "-") for h in headings]


def test_the_links_of_released_alerts_and_errors_work():
    assert [link for link in RELEASED if not works(link)] == []


def test_the_links_in_the_sources_work():
    files = [file for pattern in SOURCES for file in ROOT.glob(pattern)]
    links = {link for file in files for link in LINK.findall(file.read_text())}
    assert len(links) > 10
    assert [link for link in links if not works(link)] == []
