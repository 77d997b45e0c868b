import { readFileSync, writeFileSync } from 'node:fs'

/**
 * Lists of what programs and scripts may count on, one thing a line: `library.txt`, `commands.txt` and `outputs.txt` beside this
 * file.
 */
export type Part = 'library' | 'commands' | 'outputs'

/** Behind what no release has had yet: it may still change. */
const UNRELEASED = ' (unreleased)'

export class SurfaceList {
  readonly #released = new Set<string>()
  readonly #unreleased = new Set<string>()

  constructor(text: string) {
    for (const line of text.split('\n')) {
      if (line.endsWith(UNRELEASED)) this.#unreleased.add(line.slice(0, -UNRELEASED.length))
      else if (line !== '') this.#released.add(line)
    }
  }

  /** Released items that `present` lacks. Each is a breaking change. */
  lost(present: readonly string[]): string[] {
    return [...this.#released].filter(line => !present.includes(line))
  }

  /** How the list differs from `present` in what no release has had yet. */
  outdated(present: readonly string[]): string[] {
    const fresh = present.filter(line => !this.#released.has(line))
    return [
      ...fresh.filter(line => !this.#unreleased.has(line)).map(line => `new: ${line}`),
      ...[...this.#unreleased].filter(line => !fresh.includes(line)).map(line => `gone: ${line}`),
    ]
  }

  /** The text with what is new. What a release had stays, unless it is gone and among those to drop. */
  updated(present: readonly string[], drop: readonly string[] = []): string {
    const kept = [...this.#released].filter(line => present.includes(line) || !drop.includes(line))
    const fresh = present.filter(line => !this.#released.has(line))
    return textOf([...kept, ...fresh.map(line => line + UNRELEASED)])
  }
}

/** All that is listed belongs to a release from now on. */
export function released(text: string): string {
  return textOf(text.split('\n').map(line => line.replace(UNRELEASED, '')))
}

export function readList(part: Part): string {
  return readFileSync(fileOf(part), 'utf8')
}

export function writeList(part: Part, text: string): void {
  writeFileSync(fileOf(part), text)
}

/** What is wrong with a part, and what to do about it; nothing when all is as it was. */
export function complaint(part: Part, present: readonly string[]): string {
  const list = new SurfaceList(readList(part))
  const lost = list.lost(present)
  if (lost.length > 0) {
    return `${lost.length} of what a release had, and programs may use, is gone or has changed:

${lost.map(line => `  ${line}`).join('\n')}

Bring it back, beside the new form if there is one: docs/reference/compatibility.md says what is promised. What gave only wrong results, or
was listed by mistake, may go: \`npm run surface -- --drop '${lost[0]}'\`, and a line in CHANGELOG.md.`
  }
  const outdated = list.outdated(present)
  if (outdated.length === 0) return ''
  return `scripts/surface/${part}.txt does not say what changed since the last release:

${outdated.map(line => `  ${line}`).join('\n')}

\`npm run surface\` writes it down: commit that with your change, and a line for users in CHANGELOG.md.`
}

function fileOf(part: Part): URL {
  return new URL(`${part}.txt`, import.meta.url)
}

function textOf(lines: readonly string[]): string {
  const sorted = [...new Set(lines)].filter(line => line !== '').toSorted()
  return sorted.map(line => `${line}\n`).join('')
}
