/** Collects changes to a text, by positions in the old text. */
export class Edits {
  readonly #text: string
  readonly #changes: { start: number; end: number; text: string }[] = []

  constructor(text: string) {
    this.#text = text
  }

  insert(at: number, text: string): void {
    this.replace(at, at, text)
  }

  replace(start: number, end: number, text: string): void {
    this.#changes.push({ start, end, text })
  }

  apply(): string {
    let result = ''
    let at = 0
    // The sort is stable, so of two insertions at one place the first stays first.
    for (const { start, end, text } of this.#changes.toSorted((a, b) => a.start - b.start)) {
      result += this.#text.slice(at, start) + text
      at = end
    }
    return result + this.#text.slice(at)
  }
}
