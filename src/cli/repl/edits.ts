interface Change {
  start: number
  end: number
  text: string
}

/** Collects changes to a text, by positions in the old text. */
export class Edits {
  readonly #text: string
  readonly #changes: Change[] = []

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
    for (const { start, end, text } of this.#sorted()) {
      result += this.#text.slice(at, start) + text
      at = end
    }
    return result + this.#text.slice(at)
  }

  /**
   * Maps a position in the edited text to its original column, all 1-based. Inserted text maps to the column of its
   * edit.
   */
  oldColumn(line: number, column: number): number {
    const lines = this.apply().split('\n')
    if (line > lines.length || column < 1) return column
    const offset = this.#oldOffset(
      lines.slice(0, line - 1).reduce((sum, { length }) => sum + length + 1, column - 1),
    )
    return offset - this.#text.slice(0, offset).lastIndexOf('\n')
  }

  #oldOffset(offset: number): number {
    let growth = 0
    for (const { start, end, text } of this.#sorted()) {
      if (offset < start + growth) break
      if (offset < start + growth + text.length) return start
      growth += text.length - (end - start)
    }
    return offset - growth
  }

  /** The sort is stable, so of two insertions at one place the first stays first. */
  #sorted(): Change[] {
    return this.#changes.toSorted((a, b) => a.start - b.start)
  }
}
