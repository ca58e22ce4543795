// The lists of users and custom roles.
import { change } from "../lib/api";
import { child } from "../lib/route";
import { entities, type Item } from "../lib/schema";
import { mayAssign } from "../lib/session";
import { clock, label, t } from "../lib/text";
import type { User } from "../lib/types";
import { Action, Input } from "../ui/form";
import { Badge } from "../ui/layout";
import { type Extras, Ref } from "./entities";
import { Invite } from "./later";

const lacksPassword = (u: User) => !u.has_password && !u.identity_provider;

export const users: Extras<User> = {
  columns: () => [
    [t("Name"), (u) => u.name, undefined, "name"],
    [t("Role"), (u) => u.custom_role ?? (u.role === "reseller" ? t("Reseller") : label(u.role)), undefined, "role"],
    [t("Account"), (u) => <Ref path="/accounts" id={u.account} />, undefined, "account"],
    [t("State"), (u) => <UserState of={u} />],
    [t("One-time code"), (u) => (u.identity_provider ? t("Single sign-on") : u.has_totp ? t("Yes") : t("No"))],
    [t("Last sign-in"), (u) => clock(u.last_sign_in), undefined, "last_sign_in"],
  ],
  readOnly: (u) => !mayAssign(u.custom_role ?? u.role),
  summary: (u) => lacksPassword(u) && !u.disabled && <Invite user={u} />,
  actions: (u) =>
    (u.locked_out || u.has_totp) && (
      <Action
        title={t("Unlock")}
        subject={u.id}
        needs="POST /users/{id}/unlock"
        run={({ totp }, key) => change("POST", `${child("/users", u.id)}/unlock`, { key, body: { remove_totp: !!totp } })}
      >
        <p>{t("This resets the user's failed sign-ins, so that the user can sign in again.")}</p>
        {u.has_totp && <Input name="totp" type="checkbox" title={t("Also remove the authenticator app")} />}
      </Action>
    ),
};

export function UserState({ of }: { of: User }) {
  if (of.disabled) return <Badge tone="plain">{t("Disabled")}</Badge>;
  if (lacksPassword(of)) return <Badge tone="warn">{t("No password yet")}</Badge>;
  return of.locked_out ? (
    <Badge tone="bad">
      {t("Locked")}: {of.locked_out.join(", ")}
    </Badge>
  ) : (
    <Badge tone="good">{t("Active")}</Badge>
  );
}

export const roles: Extras<Item> = {
  columns() {
    const resources = entities.value.find((e) => e.name === "role")?.fields ?? [];
    const having = (right: string) => (role: Item) =>
      resources.flatMap((f) => (role[f.name] === right ? [t(f.label)] : [])).join(", ");
    return [
      [t("View and edit"), having("edit"), "wrap"],
      [t("View only"), having("view"), "wrap"],
    ];
  },
};
