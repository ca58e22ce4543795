// State that is kept when the user moves to another screen.
import { useLayoutEffect, useState } from "preact/hooks";

/** Store holds a value that components can subscribe to. */
export class Store<T> {
  private listeners = new Set<(value: T) => void>();

  constructor(public value: T) {}

  set(value: T) {
    this.value = value;
    for (const listener of this.listeners) listener(value);
  }

  subscribe(listener: (value: T) => void) {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }
}

/** useStore returns a store's value and renders again when it changes. */
export function useStore<T>(store: Store<T>): T {
  const [, setValue] = useState(store.value);
  useLayoutEffect(() => store.subscribe(setValue), [store]);
  return store.value;
}

/** preference returns a store whose value is saved in this browser. */
export function preference<T>(name: string, initial: T): Store<T> {
  const store = new Store<T>(JSON.parse(localStorage.getItem(name) ?? "null") ?? initial);
  store.subscribe((value) => localStorage.setItem(name, JSON.stringify(value)));
  return store;
}
