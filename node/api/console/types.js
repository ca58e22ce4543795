// Writes the API's objects as TypeScript types, so that a field that is renamed in Go fails the console's type check.
import { readFileSync, writeFileSync } from "node:fs";

function typeOf(schema) {
  if (schema.$ref) return schema.$ref.split("/").pop();
  if (schema.enum) return schema.enum.map((value) => JSON.stringify(value)).join(" | ");
  if (schema.items) return `Array<${typeOf(schema.items)}>`;
  if (schema.properties) {
    const property = ([name, of]) => `"${name}"${schema.required?.includes(name) ? "" : "?"}: ${typeOf(of)};`;
    return `{ ${Object.entries(schema.properties).map(property).join(" ")} }`;
  }
  if (schema.additionalProperties) return `Record<string, ${typeOf(schema.additionalProperties)}>`;
  return { string: "string", integer: "number", number: "number", boolean: "boolean" }[schema.type] ?? "unknown";
}

const { schemas } = JSON.parse(readFileSync("../openapi.json")).components;
const types = Object.entries(schemas).map(([name, schema]) => `export type ${name} = ${typeOf(schema)};\n`);
writeFileSync("src/lib/types.d.ts", types.join(""));
