// Signing in and out, and what the user may do.
import { ask, identity, send } from "./api";
import type { Identity, SignIn } from "./types";

/** resume continues the session whose cookie this browser has. */
export async function resume() {
  identity.set(await ask<Identity>("GET", "/session").catch(() => null));
}

/** followRights picks up a change of the user's role or rights without a new sign-in. */
export async function followRights() {
  const fresh = await ask<Identity>("GET", "/session");
  const rights = (of: Identity) => [of.role, of.custom_role, of.account, of.assignable_roles, of.operations].join();
  const known = identity.value;
  if (known && known.session === fresh.session && rights(known) !== rights(fresh)) identity.set(fresh);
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

/** may reports whether to offer an operation, such as "DELETE /calls/{id}". Only the API enforces the rights. */
export const may = (operation: string) => identity.value?.operations.includes(operation) ?? false;

/** seesNumbers is false if the API masks telephone numbers for the user. */
export const seesNumbers = () => !identity.value?.hide_numbers;

/** mayAssign is false if the user has a custom role, and the given role has rights that the user lacks. */
export const mayAssign = (role = "") => !identity.value?.custom_role || !!identity.value.assignable_roles?.includes(role);

/** isStaff is false for users who belong to one customer, carrier or reseller. */
export const isStaff = () => !identity.value?.account;

/** ownReseller returns the reseller whose customers the user manages, if any. */
export const ownReseller = () => (identity.value?.role === "reseller" ? identity.value.account : undefined);

/** notOwnAccount is the condition that leaves a reseller's own account, which only the provider manages, out of a list. */
export const notOwnAccount = () => ownReseller() && `id!=${ownReseller()}`;

/** hasCustomers is true for users who see more than one account. */
export const hasCustomers = () => isStaff() || !!ownReseller();

const activityEvery = 60_000;
let lastActivity = 0;

// Only key presses and clicks keep a session alive. Automatic refreshes do not.
function reportActivity() {
  if (!identity.value?.session || Date.now() - lastActivity < activityEvery) return;
  lastActivity = Date.now();
  send("POST", "/session/activity").catch(() => (lastActivity = 0));
}
addEventListener("pointerdown", reportActivity);
addEventListener("keydown", reportActivity);

/** mayOnboard reports whether the user may make all the changes of a form that ends with a gateway under this path. */
export const mayOnboard = (gateways: string) =>
  ["PUT /accounts/{id}", "PUT /rate-tables/{id}", "POST /accounts/{id}/topups", `PUT ${gateways}/{id}`].every(may);
