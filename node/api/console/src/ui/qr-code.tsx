const quietZone = 4; // width of the blank margin in modules, as ISO/IEC 18004 requires

/**
 * QRCode draws a QR code from rows of modules (squares). It is black on white in both themes, because some scanners
 * cannot read other colours.
 */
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
