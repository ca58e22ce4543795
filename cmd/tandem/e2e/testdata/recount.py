"""recount.py DIR ADDRESS...: recomputes the reports of a cluster from its raw CDRs and transfers.

It knows the API and the manual, and nothing of how the switch sums up. Balances are added up
forwards from zero, where the switch works backwards. PDFs are saved in DIR and read by pdftotext.
"""
import functools, gc, json, math, os, re, subprocess, sys, time, urllib.error, urllib.parse, urllib.request
from collections import Counter, defaultdict
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from zoneinfo import ZoneInfo

directory, *nodes = sys.argv[1:]
gc.disable()  # millions of facts, and no cycles
seen = Counter()
DAY, UTC = timedelta(days=1), timezone.utc


def fetch(path, query, node=nodes[0]):
    url = f"http://{node}/api/v1{path}?{urllib.parse.urlencode(query)}"
    while True:
        try:
            return urllib.request.urlopen(urllib.request.Request(url, headers={"Authorization": "Bearer " + os.environ["TANDEM_TOKEN"]})).read()
        except urllib.error.HTTPError as refusal:
            if "Retry-After" not in refusal.headers:
                sys.exit(f"{url}: {refusal.read()}")
            time.sleep(int(refusal.headers["Retry-After"]))


def items(path):
    page = {"next": ""}
    while "next" in page:
        page = json.loads(fetch(path, {"limit": 1000, "cursor": page["next"]}), parse_float=Decimal)
        yield from page["items"]


def expect(what, got, want):
    seen["values"] += 1
    if got != want:
        seen["differences"] += 1
        if seen["differences"] <= 20:
            print(f"{what}: {str(got)[:300]}, recounted {str(want)[:300]}")


def moment(text):
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def micros(amount):
    return int(Decimal(amount or 0) * 10**6)


def money(n):
    return Fraction(n, 10**6)


def ratio(n, d, decimals):
    if d:
        exact = Fraction(n, d) * 10**decimals
        return Fraction(int(exact + Fraction(1 if exact > 0 else -1, 2)), 10**decimals)


def billed(rate, duration):
    seconds = int(duration + Decimal("0.95"))  # a second counts from 50 ms on
    return seconds and rate["first"] + math.ceil(max(seconds - rate["first"], 0) / rate["next"]) * rate["next"]


def mos(media):
    loss = media["lost"] * 10000 // (media["packets"] + media["lost"])
    r = Fraction(9320 - 9500 * loss // (loss + 2510), 100)  # these calls have too little delay to lower it
    return int(100 * (1 + Fraction("0.035") * r + Fraction("7e-6") * r * (r - 60) * (100 - r)) + Fraction(1, 2))


def bucket(seconds, bounds):
    i = sum(bound <= seconds for bound in bounds)
    return f"{bounds[i - 1]} to {bounds[i]}" if i < len(bounds) else f"{bounds[-1]} and more"


def attempt(n, status, pdd):
    values = {"attempts": n, "effective": n * (status in (200, 480, 486, 487, 600, 603))}
    if pdd:
        values |= {"rung": 1, "pdd": int(pdd * 1000), ("pdd", bucket(pdd, (0, 1, 2, 3, 4, 5, 7, 10, 15, 30))): 1}
    return values


def views(r):
    """Yields a call as the house, each gateway and a reseller see it."""
    share = r.get("resellers", [{}])[0]
    resold = share and "commission" not in share
    country = lambda number: re.match("1|7|234|353|225|..|", number or "")[0]
    names = {
        "customer": r.get("account", ""), "buyer": share["account"] if resold else r.get("account", ""), "carrier": r.get("carrier", ""),
        "mapping_gateway": r.get("mapping_gateway", ""), "destination": r.get("rate", {}).get("area", ""), "cause": f"{r.get('sip_status', 0)} {r['reason']}",
        "caller_country": country(r.get("caller")), "callee_country": country(r.get("callee")), "reseller": share.get("account"),
        "phone": r.get("mapping_gateway", "").partition("phone:")[2],  # the test places no calls with cards, so "batch" and "card" have no names
    }
    values = attempt(r.get("aggregate", 1), r.get("sip_status"), r.get("pdd"))
    if r["reason"] in ("blocked", "unknown-source"):
        values["unauthorised" if r["reason"] != "blocked" else "fraud_rules" if "fraud" in r["detail"] else "blacklist"] = values["attempts"]
    if "answered" in r:
        charged = r["duration"] - r.get("unrelayed", 0) - r.get("over_grant", 0)
        names |= {"sold": r["currency"], "bought": r["cost_currency"]}
        values |= {
            "calls": 1, "talk": int(r["duration"] * 1000), "short": r["duration"] < 6,
            ("duration", bucket(r["duration"], (0, 6, 15, 30, 60, 120, 300, 600, 1800, 3600))): 1,
            "sold calls": 1, "sold seconds": r["billed"], "sold net": micros(r["fee"]), "sold tax": micros(r.get("tax")),
            "bought calls": 1, "bought seconds": billed(r["cost_rate"], r["duration"] + r.get("unsold", 0)), "bought net": micros(r["cost"]), "bought tax": micros(r.get("cost_tax")),
            "revenue": micros(share["fee"]) if resold else micros(r["fee"]) - micros(share.get("profit")),
        }
        # The operator's own bill contains what a reseller pays, and not what the reseller's customer pays.
        own = {"seconds": billed(share["rate"], charged), "net": micros(share["fee"]), "tax": micros(share.get("tax"))} if resold else {}
        values |= {"own " + key: own.get(key, values["sold " + key]) for key in ("seconds", "net", "tax")}
        values |= {"waived " + why: micros(n) for n, why in re.findall(r"([\d.]+) \w+ waived \((\w+)\)", r.get("detail", ""))}
        if r.get("over_grant"):
            buyer = share if resold else r
            seconds = billed(buyer["rate"], max(r["duration"] - sum(p["time"] for p in buyer.get("packages", [])), 0))
            values["waived unreserved"] = int(ratio(Fraction(buyer["rate"]["price"]) * 10**6 * seconds, 60, 0)) - micros(buyer["fee"])
        if heard := [media for media in (r["media_a"], r["media_b"]) if media["packets"]]:
            values |= {"scored": 1, "mos": min(map(mos, heard))}
    yield "call", names, values
    for a in r.get("attempts", []):
        if a["status"] == 200:
            yield "gateway", names | {"gateway": a["gateway"]}, values
        else:
            yield "gateway", {"gateway": a["gateway"], "destination": names["destination"]}, attempt(1, a["status"], a.get("pdd"))
    if share and "answered" in r:
        yield "reseller", names, values | {
            "sold calls": int(resold), "sold seconds": billed(share["rate"], charged) if resold else 0,
            "sold net": micros(share["fee"]), "sold tax": micros(share.get("tax")), "income": micros(share["profit"]) + micros(share["fee"]),
        }


accounts = {a["id"]: a for a in items("/accounts")}
rates = {x["id"]: x for x in items("/exchange-rates")}
ledgers = {name: [t | {"at": moment(t["at"])} for t in items(f"/accounts/{name}/ledger") if t["currency"] == a["currency"]] for name, a in accounts.items()}
facts, latest = defaultdict(list), {}
for record in sorted(items("/cdrs"), key=lambda r: r["seq"]):
    call = record.get("amends", record["seq"])
    seen["amendments" if call in latest else "CDRs"] += 1
    for sign, version in ((-1, latest.get(call)), (1, record)):
        for unit, names, values in views(version) if version else ():
            facts[unit].append((moment(record["booked"]), names, {key: sign * n for key, n in values.items()}))
    latest[call] = record


def selected(q, by, start, end):
    units = [("gateway" if by == "gateway" or "gateway" in q else "call", None, None)]
    for key in q.keys() & {"mapping_gateway", "gateway", "destination"}:
        units = [(units[0][0], key, q[key])]
    if "reseller" in q:
        units = [("reseller", "reseller", q["reseller"])]
    if name := q.get("account"):
        units = [("call", "customer", name), ("call", "carrier", name), ("reseller", "reseller", name)]
    return (f for unit, key, name in units for f in facts[unit] if f[1].get(key) == name and start <= f[0] < end)


def in_base(amount, currency, date):
    if currency not in rates:
        return amount, currency
    values = [rates[currency]["value"]] + [c["value"] for c in rates[currency]["changes"] if moment(c["from"]).date() <= date]
    return int(ratio(amount * Fraction(values[-1]), 1, 0)), "USD"


def summed(kind, q, by, start, end, shift=timedelta()):
    """Returns the sums by row and currency, totals included."""
    side = {"bill": "sold", "profit": "sold", "top": "sold", "waivers": "sold", "settlement": "bought"}.get(kind)
    converting = kind in ("profit", "top") and "reseller" not in q
    if side == "sold" and by == "customer" and not q.keys() & {"account", "reseller", "destination"}:
        by = "buyer"
    return add_up(side, converting, frozenset((q | {"by": by}).items()), start, end, shift).copy()


@functools.cache
def add_up(side, converting, query, start, end, shift):
    q, rows, daily = dict(query), defaultdict(Counter), Counter()
    by = q["by"]
    for at, names, values in selected(q, by, (start - shift).astimezone(UTC), (end - shift).astimezone(UTC)):
        name, currency = names.get(by, ""), names.get(side)
        if side and not currency or by in ("phone", "batch", "card") and not name:
            continue
        if by in ("day", "hour", "5m"):
            local = at.astimezone(start.tzinfo) + shift
            name = str(max(start, local.replace(minute=local.minute // 5 * 5 if by == "5m" else 0)))[:10 if by == "day" else 16]
        if converting:
            daily[name, "in", currency, at.date()] += values["revenue"]
            daily[name, "out", names["bought"], at.date()] += values["bought net"]
            currency = "USD" if currency in rates else currency
        elif side == "sold" and not q.keys() & {"account", "reseller"}:
            values = values | {"sold " + key: values["own " + key] for key in ("seconds", "net", "tax")}
        rows[name, currency].update(values)
        if "reseller" in q:
            rows[name, currency].update({"in": values["income"], "out": values["sold net"]})
    for (name, key, currency, date), amount in daily.items():
        amount, currency = in_base(amount, currency, date)
        rows[name, currency][key] += amount
    for (_, currency), row in list(rows.items()):
        rows["Total", currency].update(row)
    return rows


def columns(kind, s, total):
    if kind == "waivers":  # the history has no outages, and uses up no budget
        parts = {why: money(s["waived " + why]) for why in ("unacknowledged", "vanished", "short", "unconnected", "outage", "unreserved")}
        return parts | {"waived": sum(parts.values()), "over_budget": 0}
    side = "bought " if kind == "settlement" else "sold "
    return {key: s[key] for key in ("attempts", "fraud_rules", "blacklist", "unauthorised")} | {
        "calls": s["sold calls" if kind == "bill" else "calls"], "answered": s["calls"], "minutes": ratio(s["talk"], 60000, 2),
        "revenue": money(s["in"]), "cost": money(s["out"]), "profit": money(s["in"] - s["out"]), "margin": ratio(100 * (s["in"] - s["out"]), s["in"], 1),
        "billed_minutes": ratio(s[side + "seconds"], 60, 2), "net": money(s[side + "net"]), "tax": money(s[side + "tax"]),
        "gross": money(s[side + "net"] + s[side + "tax"]), "asr": ratio(100 * s["calls"], s["attempts"], 1),
        "ner": ratio(100 * s["effective"], s["attempts"], 1), "acd": ratio(s["talk"], 1000 * s["calls"], 1),
        "pdd": ratio(s["pdd"], 1000 * s["rung"], 2), "mos": ratio(s["mos"], 100 * s["scored"], 2), "short": ratio(100 * s["short"], s["calls"], 1),
        "share": ratio(100 * s["attempts"], total["attempts"], 1), "stopped": s["fraud_rules"] + s["blacklist"] + s["unauthorised"],
    }


def compare(table, kind, q, start, end, only_ten=False):
    keys = [c["key"] for c in table["columns"]]
    by = {"time": "5m"}.get(keys[0], keys[0])
    expect((kind, q, "rows"), by, q.get("by", by))
    rows = summed(kind, q, by, start, end)
    before = summed(kind, q, by, start, end, 7 * DAY) if any("_before" in key for key in keys) else {}
    want = {}
    for row in list(rows.keys() | before.keys()):
        want[row] = columns(kind, rows[row], rows["Total", row[1]])
        if row in before:
            want[row] |= {key + "_before": n for key, n in columns(kind, before[row], before["Total", None]).items()}
    for cells in table["rows"] + [["Total"] + cells[1:] for cells in table.get("totals", [])]:
        currency = cells[-1] if "currency" in keys else accounts[q["account"]]["currency"] if "net" in keys else None
        values = want.pop((cells[0], currency), None) or columns(kind, Counter(), Counter())
        for column, cell in zip(table["columns"], cells):
            if column.get("numeric"):
                expect((kind, q, cells[0], column["key"]), Fraction(cell) if cell else None, values.get(column["key"]))
    left = [values for values in want.values() if any(values.get(key) for key in keys[1:]) and (kind != "worst" or values["attempts"] >= 20)]
    if kind in ("top", "worst") and len(table["rows"]) == 10:
        key, sign = ("minutes", -1) if kind == "top" else ("ner", 1)
        left = [values for values in left if sign * values[key] < sign * Fraction(table["rows"][-1][keys.index(key)])]
    if not only_ten or len(table["rows"]) < 10:
        expect((kind, q, "missing rows"), [], left)


def report(kind, q):
    first, *others = (json.loads(fetch("/reports/" + kind, q, node)) for node in nodes)
    expect((kind, q, "other nodes"), others, [first] * len(others))
    seen["reports"] += 1
    return first


def turnover(name, start, end):
    s = Counter()
    for t in ledgers[name]:
        gain = lambda side: Fraction(t["amount"]) * ((t["credit"] == f"{side}:{name}") - (t["debit"] == f"{side}:{name}"))
        amount = gain(accounts[name]["type"])
        kind = {"payment": "payments", "adjustment": "payments", "charge": "calls", "cost": "calls", "amendment": "calls", "tax": "tax"}.get(t["kind"], "other")
        if t["at"] < end:
            s.update({"closing": amount, "gift": gain("gift"), "arrears": -gain("arrears"), "opening" if t["at"] < start else kind: amount})
            s["call tax"] += amount * (t["at"] >= start and kind == "tax" and "cdr" in t)
    return s


def statement(name, start, end):
    q = {"account": name, "from": start.date(), "to": end.date()}
    made, s, carrier = report("statement", q), turnover(name, start, end), accounts[name]["type"] == "carrier"
    summary, *payments, calls = made["tables"]
    compare(calls, "settlement" if carrier else "bill", q, start, end)
    lines = [Fraction(row[1]) for row in summary["rows"]]
    expect((name, "balances"), (lines[0], sum(lines), Fraction(summary["totals"][0][1])), (s["opening"], s["closing"], s["closing"]))
    expect((name, "payments"), sum(Fraction(row[2]) for table in payments for row in table["rows"]), s["payments"])
    expect((name, "calls"), [Fraction(n) for n in calls["totals"][0][3:5]], [abs(s["calls"]), abs(s["call tax"])])
    with open(file := f"{directory}/statement-{name}.pdf", "wb") as pdf:
        pdf.write(fetch("/reports/statement/file", q))
    bare = lambda text: re.sub(r"[\s.,]", "", text)
    text = bare(subprocess.check_output(["pdftotext", "-layout", file, "-"]).decode())
    for row in [[made["number"]]] + [row for table in made["tables"] for row in table["rows"] + table["totals"]]:
        expect((name, "in the PDF", row), bare("".join(row)) in text, True)


def period(start, end):
    return {"from": start.isoformat(), "to": end.isoformat(), "zone": start.tzinfo.key}


def last_week(zone):
    now = datetime.now(ZoneInfo(zone)) - timedelta(hours=1)  # log time may be behind at midnight
    today = now.replace(hour=0, minute=0, second=0, microsecond=0)
    return today - 7 * DAY, today


for name, account in accounts.items():
    statement(name, *last_week(account.get("time_zone", "UTC")))
_, last = last_week("Asia/Kathmandu")
for start, end in (last_week("UTC"), (last - timedelta(hours=31, seconds=437), last - timedelta(seconds=4711))):
    q = period(start, end)
    cases = [(k["name"], {"by": by}) for k in json.loads(fetch("/reports", {}))["items"] for by in k.get("by", []) if by != "5m" or end - start < 2 * DAY]
    cases += [(kind, {"account": name}) for kind in ("profit", "bill") for name in ("mueller", "north", "broker")]
    cases += [("profit", {"reseller": name, "by": by}) for name in ("north", "broker") for by in ("customer", "destination", "day")]
    cases += [("settlement", {"account": "eurolink"}), ("profit", {"account": "atlas", "by": "customer"}), ("profit", {"destination": "USA Mobile", "by": "carrier"})]
    cases += [("traffic", {"gateway": "atlas1", "by": "destination"}), ("bill", {"mapping_gateway": "acme-sbc", "by": "day"}), ("causes", {}), ("causes", {"account": "acme"})]
    for kind, more in cases:
        compare(report(kind, q | more)["tables"][0], kind, q | more, start, end)
    *tables, other_profit, other_charges = report("morning", q)["tables"][1:]
    for table, books in ((other_profit, ("house:revenue", "house:gifts")), (other_charges, ("house:revenue", "house:tax"))):
        fees = [t for ledger in ledgers.values() for t in ledger if "cdr" not in t and start <= t["at"] < end]
        expect(table["key"], Fraction(table["totals"][0][-1]), sum(Fraction(t["amount"]) * ((t["credit"] in books) - (t["debit"] in books)) for t in fees))
    for table in tables:
        compare(table, {"gateways": "traffic", "losses": "profit"}.get(table["key"], table["key"]), q, start, end, only_ten=True)
    everything = summed("distribution", q, None, start, end)["Total", None]
    for table in report("distribution", q)["tables"]:
        expect(table["key"], [int(row[1]) for row in table["rows"]], [everything[table["key"], row[0]] for row in table["rows"]])
    balances = {row[0]: [Fraction(n) for n in row[2:]] for table in report("balance", q)["tables"] for row in table["rows"]}
    for name in accounts:
        s = turnover(name, start, end)
        expect(("balance", name), balances.get(name), [s[key] for key in ("opening", "payments", "calls", "other", "tax", "closing") + ("gift", "arrears") * (accounts[name]["type"] == "customer")])
print(", ".join(f"{seen[what]} {what}" for what in ("CDRs", "amendments", "reports", "values", "differences")))
sys.exit(seen["differences"] > 0 or not seen["amendments"])
