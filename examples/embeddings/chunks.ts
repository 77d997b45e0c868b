import { hash } from 'node:crypto'

/** The model reads only the start of a long text, so a long paragraph is cut after this many words. */
const WORDS_MAX = 100

export interface Chunk {
  /** A hash of the text, so equal chunks share one embedding, and an edited chunk gets a new one. */
  id: string
  text: string
}

/** Cuts a document at its paragraphs, so that an edit leaves the chunks of all other paragraphs as they were. */
export function* chunksOf(document: string): Generator<Chunk> {
  for (const paragraph of document.split(/\n\s*\n/)) {
    const words = paragraph.match(/\S+/g) ?? []
    for (let start = 0; start < words.length; start += WORDS_MAX) {
      const text = words.slice(start, start + WORDS_MAX).join(' ')
      yield { id: hash('sha256', text), text }
    }
  }
}
