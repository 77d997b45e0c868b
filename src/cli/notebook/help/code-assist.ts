import { inspect } from 'node:util'
import { truncate } from '../../../base/printable.ts'
import type { Mesh } from '../../../node/index.ts'
import { complete, isInPath, valueAtEnd, wordAtEnd, type Completions } from '../../repl/assist/completion.ts'
import { isCode } from '../cell/cell-source.ts'
import { DOT_NAMES } from '../cell/dot-commands.ts'
import type { Content } from '../protocol/wire.ts'
import { TypeScriptService } from './typescript-service.ts'

interface CursorRequest {
  code: string
  /** In code points, whereas JavaScript indexes UTF-16 code units. */
  cursor_pos: number
}

const VALUE_CHARS_MAX = 2_000

/**
 * Completion (Tab) and inspection (Shift-Tab). Uses types if TypeScript is installed and replies in time, and
 * otherwise what the REPL infers, which includes the columns of untyped DataFrames.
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
    const word = wordAtEnd(before)
    const isPath = isInPath(before)
    if (!isPath && !isCode(before)) return [[], word]
    const typed = isPath
      ? []
      : (await this.#types.complete(before, after)).filter(name => name.startsWith(word))
    return typed.length > 0 ? [typed, word] : await complete(before, this.#mesh())
  }
}

function splitAtCursor({ code, cursor_pos }: CursorRequest): [before: string, after: string] {
  const before = Array.from(code).slice(0, cursor_pos).join('')
  return [before, code.slice(before.length)]
}

function valueText(upToName: string): string | undefined {
  try {
    const value = valueAtEnd(upToName)
    return value === undefined ? undefined : truncate(inspect(value, { depth: 1 }), VALUE_CHARS_MAX)
  } catch {
    return undefined
  }
}
