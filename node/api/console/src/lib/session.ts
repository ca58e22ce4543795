// Signing in and out, and what the user may do.
import { ask, identity, send } from "./api";
import type { Identity, SignIn } from "./types";

/** resume continues the session whose cookie this browser has. */
export async function resume() {
  identity.set(await ask<Identity>("GET", "/session").catch(() => null));
}

export async function signIn(body: SignIn) {
  identity.set(await ask<Identity>("POST", "/session", { body }));
}

/** signInWithToken keeps the token in memory only, until the page is closed or reloaded. */
export async function signInWithToken(token: string) {
  identity.set({ ...(await ask<Identity>("GET", "/session", { token })), ticket: token });
}

export async function signOut() {
  if (identity.value?.session) await ask("DELETE", "/session");
  identity.set(null);
}

/** may says whether to offer an operation, such as "DELETE /calls/{id}". The API is what enforces it. */
export const may = (operation: string) => identity.value?.operations.includes(operation) ?? false;

/** isStaff is false for the people of one customer, carrier or agent. */
export const isStaff = () => !identity.value?.account;

/** ownAgent is the agent whose customers the user manages, if any. */
export const ownAgent = () => (identity.value?.role === "agent" ? identity.value.account : undefined);

/** hasCustomers is true for users who see more than one account. */
export const hasCustomers = () => isStaff() || !!ownAgent();

const activityEvery = 60_000;
let lastActivity = 0;

// Refreshing a screen does not keep a session alive. Keys and clicks do.
function reportActivity() {
  if (!identity.value?.session || Date.now() - lastActivity < activityEvery) return;
  lastActivity = Date.now();
  send("POST", "/session/activity").catch(() => (lastActivity = 0));
}
addEventListener("pointerdown", reportActivity);
addEventListener("keydown", reportActivity);
