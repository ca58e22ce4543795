// The names that the command line has for entities.
import type { Entity } from "./schema";

/** The commands of the entities whose command differs from their name, as in client.CommandOf. */
const commands: Record<string, string> = {
  package: "account package",
  subscription: "account subscription",
  area: "number area",
  lookup: "number lookup",
  "time rule": "gateway time-rule",
  "header rule": "gateway header-rule",
  calendar: "rate calendar",
  "exchange rate": "rate currency history",
  "network list": "fraud network",
  channel: "alarm channel",
  letterhead: "report letterhead",
  sink: "cdr sink",
  certificate: "cluster certificate",
  role: "user role",
  DID: "did",
};

/** commandOf says how the command line calls an entity. */
export function commandOf({ name }: Entity): { noun: string; role?: string } {
  if (name.endsWith(" gateway")) return { noun: "gateway", role: name.split(" ")[0] };
  return { noun: commands[name] ?? name };
}
