"""The metrics that account for every published message."""


def total(metrics, name, **labels):
    values = [
        v for (n, found), v in metrics.items() if n == name and set(labels.items()) <= set(found)
    ]
    assert values, f"no metric {name}{labels or ''} in {sorted({n for n, _ in metrics})}"
    return sum(values)


def identity(metrics):
    """-> (published, what became of them)"""
    parts = [
        total(metrics, f"dunlin_messages_{name}")
        for name in ("delivered_total", "queued", "expired_total", "refused_total", "dropped_total")
    ]
    return total(metrics, "dunlin_messages_published_total"), sum(parts)
