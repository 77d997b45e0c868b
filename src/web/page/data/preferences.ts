export const PREFERENCES = ['theme', 'explain'] as const
export type Preference = (typeof PREFERENCES)[number]

/** What the reader chose; empty until then. */
export function preference(name: Preference): string {
  try {
    return localStorage.getItem(name) ?? ''
  } catch {
    return ''
  }
}

/** The styles read it from the root element. */
export function setPreference(name: Preference, value: string): void {
  document.documentElement.dataset[name] = value
  try {
    localStorage.setItem(name, value)
  } catch {
    // A browser that refuses storage keeps the choice until the page is left.
  }
}
