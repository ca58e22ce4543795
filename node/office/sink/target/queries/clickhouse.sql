-- 1. The bill of each customer, by month.
SELECT toStartOfMonth(ended) AS month, account, currency, count() AS answers, round(sum(billed_ms) / 60000, 2) AS minutes, sum(fee) AS fees, sum(tax) AS taxes
FROM tandem_cdr_calls WHERE answered IS NOT NULL
GROUP BY month, account, currency ORDER BY month, account;

-- 2. What each carrier is owed, by month.
SELECT toStartOfMonth(ended) AS month, carrier, cost_currency, count() AS answers, round(sum(cost_billed_ms) / 60000, 2) AS minutes, sum(cost) AS costs
FROM tandem_cdr_calls WHERE answered IS NOT NULL AND carrier <> ''
GROUP BY month, carrier, cost_currency ORDER BY month, carrier;

-- 3. Profit by destination in the last 30 days, where both sides have one currency.
SELECT area, currency, sum(revenue) AS revenues, sum(cost) AS costs, sum(revenue - cost) AS profit
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 30 DAY AND answered IS NOT NULL AND currency = cost_currency
GROUP BY area, currency ORDER BY profit DESC;

-- 4. Routes that have lost money in the last 7 days.
SELECT account, routing_gateway, prefix, currency, count() AS answers, sum(cost - revenue) AS loss
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 7 DAY AND currency = cost_currency AND cost > revenue
GROUP BY account, routing_gateway, prefix, currency ORDER BY loss DESC LIMIT 100;

-- 5. ASR and ACD of the last 24 hours, by the gateway that a call tried last.
SELECT routing_gateway, count() AS attempts, round(100.0 * count(answered) / count(), 1) AS asr, round(sum(duration_ms) / greatest(count(answered), 1) / 1000, 1) AS acd
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 1 DAY AND routing_gateway <> ''
GROUP BY routing_gateway ORDER BY asr;

-- 6. Post-dial delay by gateway in the last 24 hours.
SELECT routing_gateway, quantileExact(0.5)(pdd_ms) AS median_ms, quantileExact(0.95)(pdd_ms) AS p95_ms
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 1 DAY AND pdd_ms > 0
GROUP BY routing_gateway ORDER BY p95_ms DESC;

-- 7. Why calls were not answered in the last 24 hours.
SELECT reason, sip_status, q850, sum(calls) AS attempts
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 1 DAY AND answered IS NULL
GROUP BY reason, sip_status, q850 ORDER BY attempts DESC;

-- 8. The busiest hours of the last 30 days.
SELECT toStartOfHour(started) AS busy_hour, sum(calls) AS attempts, round(sum(duration_ms) / 3600000, 2) AS erlangs
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 30 DAY
GROUP BY busy_hour ORDER BY erlangs DESC LIMIT 10;

-- 9. The callers who have spent most in the last 24 hours: where toll fraud shows first.
SELECT account, caller, currency, count(DISTINCT callee) AS callees, sum(fee) AS fees
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 1 DAY AND answered IS NOT NULL
GROUP BY account, caller, currency ORDER BY fees DESC LIMIT 20;

-- 10. Packet loss and one-way audio by gateway in the last 24 hours.
SELECT routing_gateway, round(100 * sum(lost_b) / greatest(sum(packets_b + lost_b), 1), 2) AS loss_percent, countIf(packets_b = 0) AS one_way
FROM tandem_cdr_calls WHERE ended > now() - INTERVAL 1 DAY AND answered IS NOT NULL AND packets_a > 0
GROUP BY routing_gateway ORDER BY loss_percent DESC;
