export const PREFERENCES = ['theme', 'explain'] as const
export type Preference = (typeof PREFERENCES)[number]

/** The stored value, or '' if unset. */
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
    // Without storage, the choice lasts until the page is closed.
  }
}
