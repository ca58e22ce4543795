const quietZone = 4; // modules, as ISO/IEC 18004 asks for

/** QRCode draws rows of modules. It is black on white in both themes, since some scanners read nothing else. */
export function QRCode({ rows, title }: { rows: string[]; title: string }) {
  const size = rows.length + 2 * quietZone;
  const modules = rows.flatMap((row, y) =>
    [...row].map((dark, x) => (dark === "1" ? `M${x + quietZone} ${y + quietZone}h1v1h-1z` : "")),
  );
  return (
    <svg
      role="img"
      aria-label={title}
      viewBox={`0 0 ${size} ${size}`}
      width={4 * size}
      height={4 * size}
      shape-rendering="crispEdges"
    >
      <rect width={size} height={size} fill="white" />
      <path d={modules.join("")} fill="black" />
    </svg>
  );
}
