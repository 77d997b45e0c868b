import { inspect } from 'node:util'
import type { Mesh } from '../../../node/index.ts'
import { complete, valueOf, type Completions } from '../../repl/completion.ts'
import { isCode } from '../cell/cell-source.ts'
import { DOT_NAMES } from '../cell/dot-commands.ts'
import { shortened } from '../display/showable.ts'
import type { Content } from '../protocol/wire.ts'
import { TypeScriptService } from './typescript-service.ts'

interface CursorRequest {
  code: string
  /** In code points, whereas JavaScript indexes UTF-16 code units. */
  cursor_pos: number
}

/** How much of the text before the cursor is searched for a chain of names. */
const CHAIN_CHARS_MAX = 500
const VALUE_CHARS_MAX = 2_000

/**
 * Completion (Tab) and inspection (Shift-Tab). Uses types if TypeScript is installed and replies in time, else run-time
 * names as in the REPL.
 */
export class CodeAssist implements Disposable {
  readonly #types = new TypeScriptService()
  readonly #mesh: () => Mesh | undefined

  constructor(mesh: () => Mesh | undefined) {
    this.#mesh = mesh
  }

  addCell(code: string): void {
    this.#types.addCell(code)
  }

  async complete(typing: CursorRequest): Promise<Content> {
    const [matches, part] = await this.#matches(...splitAtCursor(typing))
    const end = typing.cursor_pos
    return {
      matches: [...new Set(matches)],
      cursor_start: end - Array.from(part).length,
      cursor_end: end,
      metadata: {},
    }
  }

  async inspect(typing: CursorRequest): Promise<Content> {
    const [before, after] = splitAtCursor(typing)
    // Just after an opening parenthesis, inspect the function being called.
    const upToName = (before + (/^[\w$]+/.exec(after)?.[0] ?? '')).replace(/\($/, '')
    const type = await this.#types.describe(upToName, typing.code.slice(upToName.length))
    const text = [type, valueText(upToName)].filter(Boolean).join('\n\n')
    return { found: text !== '', data: text === '' ? {} : { 'text/plain': text }, metadata: {} }
  }

  [Symbol.dispose](): void {
    this.#types[Symbol.dispose]()
  }

  async #matches(before: string, after: string): Promise<Completions> {
    if (/^\.\w*$/.test(before)) return [DOT_NAMES.filter(name => name.startsWith(before)), before]
    const line = lastChain(before)
    const word = /[\p{ID_Continue}$]*$/u.exec(line)?.[0] ?? ''
    // Reading `mesh` throws while there is none.
    const byNames = await complete(line, this.#mesh()).catch((): Completions => [[], word])
    if (byNames[1].startsWith('/')) return byNames
    if (!isCode(before)) return [[], word]
    const typed = (await this.#types.complete(before, after)).filter(name => name.startsWith(word))
    return typed.length > 0 ? [typed, word] : byNames
  }
}

function splitAtCursor({ code, cursor_pos }: CursorRequest): [before: string, after: string] {
  const before = Array.from(code).slice(0, cursor_pos).join('')
  return [before, code.slice(before.length)]
}

/** The last line, with the lines above it that it continues by a dot. */
function lastChain(before: string): string {
  const joined = before.slice(-CHAIN_CHARS_MAX).replaceAll(/\s+(?=\??\.)/g, '')
  return joined.slice(joined.lastIndexOf('\n') + 1)
}

function valueText(upToName: string): string | undefined {
  try {
    const value = valueOf(/[\w$.]*$/.exec(lastChain(upToName))?.[0] ?? '')
    return value === undefined ? undefined : shortened(inspect(value, { depth: 1 }), VALUE_CHARS_MAX)
  } catch {
    return undefined
  }
}
