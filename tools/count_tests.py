#!/usr/bin/env python3
"""Adds up test reports: tools/count_tests.py REPORT...   The last line is "N passed, N failed"; exit code 0 when none failed.

A report is either pytest's junit file (.xml) or what Bazel writes with --build_event_json_file (.json). The latter names
the test.xml of every target of that run, cached ones too. A report that is missing, is broken or has no test counts as one
failure, and so does a target that does not build or that ended without a failed case. Another word is a failure of that
name: tools/count_tests.py unit.json interrupted. What failed or was skipped is listed.
"""
import json
import sys
import urllib.parse
import xml.etree.ElementTree as xml

passed = failed = skipped = 0


def fail(name, why):
    global failed
    failed += 1
    print(f"failed: {name}: {why}")


def count_junit(path, label):
    """Counts the cases of one report; returns how many of them failed."""
    global passed, skipped
    before = failed
    for case in xml.parse(path).getroot().iter("testcase"):
        name = f"{label} {case.get('classname', '')}.{case.get('name', '')}"
        fault = next((c for c in case if c.tag in ("failure", "error")), None)
        if fault is not None:
            fail(name, (fault.get("message") or "").strip().split("\n")[0][:200])
        elif case.find("skipped") is not None or case.get("status") == "notrun":
            skipped += 1
            reasons = (s.get("message", "") for s in case.iter("skipped"))
            print(f"skipped: {name}", *reasons, sep=": ")
        else:
            passed += 1
    return failed - before


def count_bazel(path):
    events = [json.loads(line) for line in open(path, encoding="utf-8")]
    for event in events:
        key = event["id"]
        if "targetCompleted" in key and not event.get("completed", {}).get("success"):
            fail(key["targetCompleted"]["label"], "does not build")
        if "testResult" in key:
            label, result = key["testResult"]["label"], event["testResult"]
            reports = [o["uri"] for o in result.get("testActionOutput", []) if o["name"] == "test.xml"]
            faults = sum(count_junit(urllib.parse.unquote(urllib.parse.urlparse(uri).path), label) for uri in reports)
            if result["status"] != "PASSED" and not faults:
                fail(label, f"ended with status {result['status']}")
    if not any("finished" in event for event in events):
        fail(path, "Bazel did not finish")


for report in sys.argv[1:]:
    if not report.endswith((".json", ".xml")):
        fail(report, "see above")
        continue
    before = passed + failed + skipped
    try:
        count_bazel(report) if report.endswith(".json") else count_junit(report, report.rsplit("/", 1)[-1])
        if passed + failed + skipped == before:
            fail(report, "has no test")
    except (OSError, ValueError, KeyError, xml.ParseError) as fault:
        fail(report, f"cannot be read: {fault!r}")
if skipped:
    print(f"{skipped} skipped")
print(f"{passed} passed, {failed} failed")
sys.exit(1 if failed or not passed else 0)
