// Gives any component the screens that the user may open, without importing them.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { to, useRoute } from "../lib/route";

type Destination = { path: string; title: string };

/** Entries holds the screens of each menu entry. */
export const Entries = createContext<Destination[][]>([]);

export const useScreens = () => useContext(Entries).flat();

/** EntryTabs leads to the other screens of the current menu entry. */
export function EntryTabs() {
  const { path } = useRoute();
  const screens = useContext(Entries).find((entry) => entry.some((s) => s.path === path)) ?? [];
  if (screens.length < 2) return null;
  return (
    <div class="tabs entry">
      {screens.map((s) => (
        <a href={to(s.path)} aria-current={s.path === path}>
          {s.title}
        </a>
      ))}
    </div>
  );
}
