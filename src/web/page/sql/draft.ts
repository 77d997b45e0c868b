import { currentAddress, setQueryParam } from '../data/address.ts'

/** Longer text is not stored in the URL, because peers refuse more than 16 KiB of headers. */
const ADDRESS_CHARS_MAX = 8_000
const URL_DEBOUNCE_MS = 300

/** Keeps the editor's text: in the tab's storage for a reload, and in the URL for links and failovers. */
export class Draft {
  text = stored('draft')
  /** The text that the URL got last. It lags behind the typing. */
  #inUrl = stored('draft-in-url')
  #timer: number | undefined

  /** Whether the text of a URL comes from a link, and is not just an earlier state of the draft. */
  isLinked(text: string): boolean {
    return text !== this.#inUrl && text !== this.text
  }

  save(text: string): void {
    this.text = text
    store('draft', text)
    clearTimeout(this.#timer)
    this.#timer = window.setTimeout(() => this.#saveInUrl(), URL_DEBOUNCE_MS)
  }

  /** Records that the URL has this text. */
  onUrl(text: string): void {
    this.#inUrl = text
    store('draft-in-url', text)
  }

  #saveInUrl(): void {
    if (currentAddress().view !== 'sql') return
    const q = this.text
    const fits = q !== '' && new URLSearchParams({ q }).toString().length <= ADDRESS_CHARS_MAX
    setQueryParam('q', fits ? q : undefined)
    this.onUrl(fits ? q : '')
  }
}

function stored(name: string): string {
  try {
    return sessionStorage.getItem(name) ?? ''
  } catch {
    return ''
  }
}

function store(name: string, value: string): void {
  try {
    // If the new value is too large, the old one must not return in its place.
    sessionStorage.removeItem(name)
    sessionStorage.setItem(name, value)
  } catch {
    // Without storage, only the URL keeps the text.
  }
}
