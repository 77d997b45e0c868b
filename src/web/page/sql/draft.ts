import { currentAddress, setQueryParam } from '../data/address.ts'

/** Longer text is not stored in the URL, because peers refuse more than 16 KiB of headers. */
const URL_CHARS_MAX = 8_000
/** Browsers limit how often the URL may change. */
const URL_DEBOUNCE_MS = 300

/**
 * Keeps the text of the SQL editor. The tab's storage has it for a reload. The URL's parameter `q` has it for links, and for
 * the page's move to another peer, whose origin has another storage.
 */
export class Draft {
  text = stored('draft')
  /** The latest `q` of the URL. It lags behind the typing. */
  #inUrl = stored('draft-in-url')
  #timer: number | undefined

  /** Whether a `q` comes from a link that the user has opened. After a reload, it is only an earlier state of the draft. */
  isLinked(text: string): boolean {
    return text !== this.#inUrl && text !== this.text
  }

  /** Stores the text at once, and puts it into the URL when the typing pauses. */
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
    const fits = q !== '' && new URLSearchParams({ q }).toString().length <= URL_CHARS_MAX
    setQueryParam('q', fits ? q : undefined)
    this.onUrl(fits ? q : '')
  }
}

/** Empty if the browser's settings forbid storage. */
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
