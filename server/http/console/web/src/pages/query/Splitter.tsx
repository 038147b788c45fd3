const minHeight = 60;
const keySteps: Record<string, number> = { ArrowUp: -24, ArrowDown: 24 };

/** The handle below the editor, which changes the editor's height by dragging or with the arrow keys. */
export function Splitter({ height, onChange }: { height: number; onChange: (height: number) => void }) {
  const maxHeight = Math.max(minHeight, innerHeight - 220);
  const resizeBy = (pixels: number) => onChange(Math.min(maxHeight, Math.max(minHeight, height + pixels)));
  return (
    <hr
      class="splitter"
      tabIndex={0}
      aria-label="Height of the editor"
      aria-valuenow={height}
      aria-valuemin={minHeight}
      aria-valuemax={maxHeight}
      onKeyDown={(event) => resizeBy(keySteps[event.key] ?? 0)}
      onPointerDown={(event) => event.currentTarget.setPointerCapture(event.pointerId)}
      onPointerMove={({ currentTarget, pointerId, clientY }) => {
        if (currentTarget.hasPointerCapture(pointerId)) resizeBy(clientY - currentTarget.getBoundingClientRect().top);
      }}
    />
  );
}
