import { useLayoutEffect, useRef } from "preact/hooks";
import type { Content } from "./layout";

/** The layouts of a table, from the widest to the narrowest: one line for each row, wrapped cells, and a block for each row. */
const layouts = ["lines", "wrapped", "blocks"];
const phoneWidth = 600; // as in the styles

/** fit chooses the first layout, beginning with the given one, in which nothing is cut off. */
function fit(box: HTMLElement, first: string) {
  const cutOff = (e: Element) => e.scrollWidth > e.clientWidth;
  for (const layout of layouts.slice(layouts.indexOf(first))) {
    box.dataset.layout = layout;
    if (!cutOff(box) && (layout !== "lines" || ![...box.querySelectorAll("th, td")].some(cutOff))) return;
  }
}

/** Fitted holds a table, and keeps all of its cells in view. */
export function Fitted({ children }: { children: Content }) {
  const box = useRef<HTMLDivElement>(null);
  const widest = () => (innerWidth < phoneWidth && box.current!.querySelector(".wide-rows") ? "blocks" : "lines");
  // New rows never widen the layout, so that the table does not jump while it is being read.
  useLayoutEffect(() => fit(box.current!, box.current!.dataset.layout ?? widest()));
  useLayoutEffect(() => {
    const refit = () => fit(box.current!, widest());
    addEventListener("resize", refit);
    addEventListener("toggle", refit, true); // a table in a closed element has no size
    return () => (removeEventListener("resize", refit), removeEventListener("toggle", refit, true));
  }, []);
  return (
    <div ref={box} class="scroll" tabIndex={0}>
      {children}
    </div>
  );
}
