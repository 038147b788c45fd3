const paletteSize = 10;

/** Returns the CSS colour of the series with this index. The palette is in base.css. */
export function seriesColor(index: number): string {
  return `var(--series-${index % paletteSize})`;
}

/** Reports whether the series with this index shares its colour with an earlier one. */
export function repeatsColor(index: number): boolean {
  return index >= paletteSize;
}

/** Returns a node's colour, which is the same on every page. Null stands for a missing leader. */
export function nodeColor(node: string | null): string {
  return node === null ? "var(--faint)" : seriesColor(Number(node) - 1);
}

/** Resolves a CSS colour in the current theme, because a canvas does not understand variables. */
export function resolveColor(color: string): string {
  const probe = document.body.appendChild(document.createElement("span"));
  probe.style.color = color;
  const resolved = getComputedStyle(probe).color;
  probe.remove();
  return resolved;
}
