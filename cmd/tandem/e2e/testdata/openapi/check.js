// node check.js URL DIR: validates the OpenAPI document of a node, generates a client from it into DIR, and works with that
// client. Every answer is validated against the document.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { compileErrors, validate } from "@readme/openapi-parser";
import Ajv from "ajv/dist/2020.js";
import addFormats from "ajv-formats";
import { generateApi } from "swagger-typescript-api";
import ts from "typescript"; // the generator brings it

const [baseUrl, dir] = process.argv.slice(2);
const document = await (await fetch(`${baseUrl}/openapi.json`)).json();
const verdict = await validate(structuredClone(document));
if (!verdict.valid) assert.fail(compileErrors(verdict));

const ajv = addFormats(new Ajv({ strict: false, inlineRefs: false })).addSchema(document, "api");
for (const operation of Object.values(document.paths).flatMap(Object.values)) {
  for (const body of [operation.requestBody, operation.responses[200]]) {
    const { schema, example } = body?.content?.["application/json"] ?? {};
    if (!schema?.$ref) continue;
    assert(ajv.validate(`api${schema.$ref}`, example), `example of ${operation.operationId}: ${ajv.errorsText()}`);
  }
}
const templates = Object.keys(document.paths).sort(); // "/cdrs/feed" before "/cdrs/{seq}"
const checked = new Set();

async function checkedFetch(url, init = {}) {
  const response = await fetch(url, { ...init, headers: { ...init.headers, Authorization: `Bearer ${process.env.TANDEM_TOKEN}` } });
  const path = url.slice(baseUrl.length).split("?")[0];
  const template = templates.find((t) => new RegExp(`^${t.replace(/{\w+}/g, "[^/]+")}$`).test(path));
  const operation = document.paths[template][(init.method ?? "GET").toLowerCase()];
  const type = response.headers.get("Content-Type").split(";")[0];
  const listed = operation.responses[response.status];
  const content = (listed?.$ref ? document.components.responses[listed.$ref.split("/").pop()] : listed)?.content?.[type];
  assert(content, `${path}: ${response.status} ${type} is not in the document`);
  if (type.endsWith("json") && content.schema?.$ref) {
    const body = await response.clone().json();
    assert(ajv.validate(`api${content.schema.$ref}`, body), `${path}: ${ajv.errorsText()}\n${JSON.stringify(body)}`);
    assert(response.ok || body.hint, `${path}: a problem without a hint`);
  }
  if (response.ok) checked.add(operation.operationId);
  return response;
}

await generateApi({ spec: structuredClone(document), output: dir, fileName: "client.ts", silent: true });
writeFileSync(`${dir}/client.mjs`, ts.transpile(readFileSync(`${dir}/client.ts`, "utf8"), { module: "ESNext", target: "ES2022" }));
const api = new (await import(`${dir}/client.mjs`)).Api({ baseUrl, customFetch: checkedFetch });
const keyed = (key) => ({ headers: { "Idempotency-Key": key } });

// A shop opens an account, pays in once however often it asks, and loses no change to a stale copy.
const created = await api.accounts.putAccount("shop", { type: "customer", currency: "USD", rate_table: "sell" });
for (const _ of [1, 2]) await api.accounts.topUp("shop", { amount: "5" }, keyed("order-1"));
const seen = { headers: { "If-Match": created.headers.get("ETag") } };
assert.equal((await api.accounts.patchAccount("shop", { max_calls: 3 }, seen)).data.balance, "5.00");
await assert.rejects(api.accounts.patchAccount("shop", { max_calls: 4 }, seen), (refusal) => refusal.error.code === "outdated");

const ids = [];
let cursor;
do {
  const { data } = await api.accounts.listAccounts({ limit: 2, cursor });
  ids.push(...data.items.map((account) => account.id));
  cursor = data.next;
} while (cursor);
assert.deepEqual(ids, ["acme", "carrier", "shop"]);

// It places two calls, and fetches the record of the one that it ends.
const place = async (callee) => (await api.calls.originateCall({ first: { account: "shop", callee } }, keyed(callee))).data.call;
const [call] = [await place("3301"), await place("3302")];
while ((await api.calls.getCall(call)).data.state !== "answered") await setTimeout(20);
await api.calls.playSound(call, { sound: "tone" });
await api.calls.endCall(call);
assert.equal((await api.cdrs.followCdrs({ after: 0 })).data.items[0].call, call);

// Whatever else can be read fits the document, too: each list, and all about its first object.
const first = {};
for (const template of templates.filter((t) => document.paths[t].get)) {
  const response = await checkedFetch(baseUrl + template.replace(/{\w+}/, first[template.split("/{")[0]] ?? 1).replace(/{\w+}/g, 33));
  assert(response.status < 500, `${template}: ${response.status}`);
  if (response.headers.get("Content-Type") === "application/json") first[template] = (await response.json()).items?.[0]?.id;
  else response.body.cancel();
}
console.log(`OpenAPI ${document.openapi} is valid; the answers of ${checked.size} operations fit it`);
