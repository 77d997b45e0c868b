import { hash } from 'node:crypto'
import { setBounded } from '../../base/maps.ts'
import { reusableSource } from '../../closure/index.ts'
import { isClosureRef } from '../plan/graph/plan-graph.ts'
import type { Plan } from '../plan/plan.ts'
import { ENGINE } from '../task/config.ts'

const NAME_DIGITS = 12
const REMEMBERED_MAX = 4_096

/** The name under which a pipeline is compiled, and the totals of the tasks that have run it since. */
export interface CodeUse {
  readonly name: string
  records: number
  processorMs: number
}

/**
 * Names the code of one task runner. Code with the same name and text is compiled once (factory-cache.ts), so all
 * iterations of a loop get one name, and reuse what V8 has optimized. Only speed depends on a name.
 */
export class CodeNames {
  /** Numbers the names that are used only once in this thread. */
  static #copies = 0
  /** By the name that the signature gives. */
  readonly #lastUses = new Map<string, CodeUse>()

  /**
   * @param program Programs do not share code, because equal functions may see rows of other shapes there.
   * @param signature The operators and their functions, as plain data.
   */
  use(program: string, plan: Plan, signature: unknown): CodeUse {
    const digest = digestOf(plan, signature)
    if (digest === undefined) return CodeNames.#copy(program)
    const name = `${program}:${digest}`
    const last = this.#lastUses.get(name)
    const use = last && isLong(last) ? CodeNames.#copy(program) : { name, records: 0, processorMs: 0 }
    setBounded(this.#lastUses, name, use, REMEMBERED_MAX)
    return use
  }

  static #copy(program: string): CodeUse {
    return { name: `${program}:copy ${++CodeNames.#copies}`, records: 0, processorMs: 0 }
  }
}

/** V8 folds captured values only into code that has a single function. For much work, that saves more than reuse. */
function isLong({ records, processorMs }: CodeUse): boolean {
  return records > ENGINE.reusedCodeRecordsMax || processorMs > ENGINE.reusedCodeMsMax
}

/** Covers the text of the functions, but not what they capture or take as arguments. Undefined if one is not reusable. */
function digestOf({ closures }: Plan, signature: unknown): string | undefined {
  const sources: (string | undefined)[] = []
  const text = JSON.stringify(signature, (key, part: unknown) => {
    if (key === 'args' || key === 'bounds') return undefined
    if (typeof part !== 'object' || part === null || !isClosureRef(part)) return part
    const closure = closures[part.id]
    sources.push(closure && reusableSource(closure))
    return sources.at(-1)
  })
  return sources.includes(undefined) ? undefined : hash('sha256', text).slice(0, NAME_DIGITS)
}
