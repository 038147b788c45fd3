import { createContext } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { browserStore } from "../lib/storage";

export type Theme = "light" | "dark";

/** Lets a canvas redraw itself when the theme changes. Everything else follows the CSS. */
export const ThemeContext = createContext<Theme>("light");

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const systemTheme = (): Theme => (prefersDark.matches ? "dark" : "light");

function currentTheme(): Theme {
  const chosen = browserStore.get("theme");
  return chosen === "light" || chosen === "dark" ? chosen : systemTheme();
}

/** Follows the system's theme, unless the user has switched to the other one. */
export function useTheme(): [Theme, () => void] {
  const [theme, setTheme] = useState(currentTheme);
  useLayoutEffect(() => {
    document.documentElement.style.colorScheme = theme;
  }, [theme]);
  useEffect(() => {
    const update = () => setTheme(currentTheme());
    prefersDark.addEventListener("change", update);
    return () => prefersDark.removeEventListener("change", update);
  }, []);

  function toggle() {
    const next = theme === "dark" ? "light" : "dark";
    browserStore.set("theme", next === systemTheme() ? null : next);
    setTheme(next);
  }
  return [theme, toggle];
}
