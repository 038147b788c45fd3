/** Wraps web storage, which throws when it is full or turned off. The console then merely forgets. */
function store(storage: () => Storage) {
  return {
    get(key: string): string | null {
      try {
        return storage().getItem(`fasti.${key}`);
      } catch {
        return null;
      }
    },
    set(key: string, value: string | null) {
      try {
        if (value === null) storage().removeItem(`fasti.${key}`);
        else storage().setItem(`fasti.${key}`, value);
      } catch {
        // Nothing that is stored here is needed for correct results.
      }
    },
  };
}

/** Lasts until the tab is closed. */
export const tabStore = store(() => sessionStorage);

/** Is shared by all tabs, and lasts across restarts of the browser. */
export const browserStore = store(() => localStorage);
