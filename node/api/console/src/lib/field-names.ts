// The words that the console has for the fields of the API.
import { entities } from "./schema";
import { label, t } from "./text";

/** pathOf returns the name of the field at a location such as body.addrs[2], and the index in it. */
export const pathOf = (location = "") => location.replace(/^(body|query|path)\.?/, "").split(/[[\]]/);

/** isNamed reports whether a field of a form stands for a field of the API, for a part of it, or for the object around it. */
export const isNamed = (name: string, path: string) =>
  `${path}.`.startsWith(`${name}.`) || name.endsWith(`.${path}`) || path.endsWith(`.${name}`);

/** settingNamed finds a setting by its name in the API. It prefers the given entity, or else the entity on the screen. */
export function settingNamed(name: string, entity?: string) {
  const preferred = entities.value.filter((e) => (entity ? e.name === entity : location.hash.startsWith(`#${e.path}`)));
  return [...preferred, ...(entity ? [] : entities.value)].flatMap((e) => e.fields).find((f) => f.name === name);
}

/** fieldTitle returns the title of the field at a location: as the open form shows it, or else as a settings form would. */
export function fieldTitle(location?: string): string {
  const [path] = pathOf(location);
  const top = [...document.querySelectorAll("body, dialog[open]")].at(-1)!;
  const control = [...top.querySelectorAll<HTMLInputElement>(".field [name]")].find(({ name }) => isNamed(name, path));
  const setting = settingNamed(path);
  return control?.closest(".field")!.querySelector("label, legend")?.textContent ?? (setting ? t(setting.label) : label(path));
}
