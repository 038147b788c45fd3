// Each icon is one stroked path on a grid of 16 by 16.
const paths = {
  query: "M3 4l4 4-4 4M9 12h4",
  tables: "M2.5 3h11v10h-11zM2.5 6.5h11M6.5 6.5V13",
  cluster: "M2.5 2.5h11v4.5h-11zM2.5 9h11v4.5h-11zM5 4.75h.01M5 11.25h.01",
  statements: "M1.5 8h3l2-5 3 10 2-5h3",
  jobs: "M2.5 3.5h11v10h-11zM2.5 6.5h11M5.5 2v3M10.5 2v3",
  sessions: "M8 2.5a2.5 2.5 0 100 5 2.5 2.5 0 000-5zM3 13.5c0-5 10-5 10 0",
  databases: "M3 4c0-2.5 10-2.5 10 0S3 6.5 3 4v8c0 2.5 10 2.5 10 0V4M3 8c0 2.5 10 2.5 10 0",
  run: "M4.5 3v10l8-5z",
  stop: "M4 4h8v8H4z",
  download: "M8 2.5V10M5 7l3 3 3-3M3 13h10",
  chart: "M2.5 2.5v11h11M5 10l3-4 2 2 3.5-4",
  plan: "M2.5 3h7M4.5 3v10H7M4.5 8H7M9 8h4.5M9 13h4.5",
  clock: "M8 2a6 6 0 100 12A6 6 0 008 2zM8 5v3l2 1.5",
  light:
    "M8 5.5a2.5 2.5 0 100 5 2.5 2.5 0 000-5zM8 1.5v1M8 13.5v1M1.5 8h1M13.5 8h1M3.4 3.4l.7.7M11.9 11.9l.7.7M3.4 12.6l.7-.7M11.9 4.1l.7-.7",
  dark: "M13.5 9.5A5.8 5.8 0 116.5 2.5a5 5 0 007 7z",
  logout: "M6.5 2.5H3v11h3.5M7 8h6.5M11 5.5L13.5 8 11 10.5",
  chevron: "M6 4l4 4-4 4",
  sidebar: "M2.5 3h11v10h-11zM6.5 3v10",
  check: "M3 8.5l3.5 3.5L13 4.5",
};

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class={`icon icon-${name}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}

export function IconButton({ icon, label, onClick }: { icon: IconName; label: string; onClick: () => void }) {
  return (
    <button type="button" class="icon-button" title={label} aria-label={label} onClick={onClick}>
      <Icon name={icon} />
    </button>
  );
}
