import type { Tokeniser } from '../../closure/index.ts'
import type { SourceShape } from '../task/blocks/block.ts'

export type UserFunction = (...values: never[]) => unknown

export interface FusedStep {
  op: 'map' | 'filter' | 'flatMap'
  fn: UserFunction
  /** The operator that the step belongs to, for errors. */
  operator: string
  /** What `fn` does, when it is known to cut a text into words. */
  tokeniser?: Tokeniser | undefined
  /** Whether `fn` is known to do nothing with an element but to make it the key of a pair. */
  onlyKeys?: () => boolean
}

/**
 * The end of a loop, as text that is inlined into it. `State` lives as long as the task; each call of the loop copies
 * what it needs into locals.
 */
export interface SinkCode {
  /** Statements before the loop: locals from `state`. */
  open: string
  /** Declarations that all calls of the loop share. */
  define?: string
  /**
   * Serves a loop without steps over columns of pairs. `open` sees all keys of the slice beforehand, as [p, e) of `a`, and `body` takes
   * each pair as `k` and `v`.
   */
  pairs?: { open: string; body: string }
  /** Takes the element in variable `x`; `stop` are statements that end the whole loop. */
  body(x: string, stop: string): string
  /**
   * Stands in place of `body` in loops over lines of text. The line is `x0`, and bytes [s, z) of `block.bytes` where
   * the block has bytes.
   */
  lineBody?(x: string): string
  /**
   * Stands in place of `body` behind a tokeniser, for sinks with a `table` in which its words can be looked up. The variable `place`
   * says where the table has the word, or is negative. The variable `word` may be empty for a word that has a place.
   */
  wordBody?(x: string, word: string): string
  /** Statements after the loop: locals back to `state`. */
  close: string
  /** Statements that run when an element fails. They may throw the error of an earlier element instead. */
  unwind?: string
  /** The loop is a generator, and `body` yields. Its errors go to `state.failed`, because no caller sees them. */
  yields?: true
  /** The values that the text refers to, by name. */
  parts: Record<string, unknown>
  /**
   * Stands in place of `body` as long as `while` holds: a loop before the main one, which then needs no such test.
   */
  first?: { while: string; body(x: string): string }
}

export interface LoopSpec {
  source: SourceShape
  steps: readonly FusedStep[]
  sink: SinkCode
}
