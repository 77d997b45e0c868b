import type { SourceLocation } from '../closure-graph.ts'
import { closureLimits } from '../config.ts'
import { refusal, type CaptureSite } from './refusal.ts'
import { joinPath } from './value-path.ts'

/** One segment of the path from the root function to a value. Paths are linked lists that share their prefixes. */
interface Step {
  part: string
  parent: Step | undefined
  depth: number
}

export interface Position {
  step: Step | undefined
  place: SourceLocation | undefined
}

/** Messages abbreviate longer paths. */
const SHOWN_STEPS = 12

/**
 * Tracks where a capture is in the object graph, how large it has grown, and its warnings. The capturers report every
 * step and error through it, so that CLOSURE_REFUSED names the path from the function to the offending value.
 */
export class CaptureCursor {
  readonly warnings: string[] = []
  sizeBytes = 0
  /** The capture was refused for its size. */
  isOversized = false
  /** The source location of the function being captured: the root, or one that it refers to. */
  place: SourceLocation | undefined
  readonly #site: CaptureSite
  readonly #maxBytes: number
  readonly #maxNodes: number
  #nodes = 0
  #step: Step | undefined
  #longest: Step | undefined

  constructor(operator: string | undefined, maxBytes: number, maxNodes: number) {
    this.#site = { operator, location: undefined }
    this.#maxBytes = maxBytes
    this.#maxNodes = maxNodes
  }

  /** Whether the traversal is at the root function. */
  get atStart(): boolean {
    return this.#step === undefined
  }

  /** Makes errors speak of a value instead of a function. */
  beginValue(): void {
    this.#site.isValue = true
  }

  begin(location: SourceLocation | undefined): void {
    this.#site.location = location
    this.place = location
  }

  position(): Position {
    return { step: this.#step, place: this.place }
  }

  /** Whether the path leaves the function at `from` through a free variable rather than a property. */
  static isThroughVariable(from: Position, to: Position): boolean {
    let step = to.step
    while (step !== undefined && step.parent !== from.step) step = step.parent
    return step !== undefined && !/^[.[]/.test(step.part)
  }

  restore(position: Position): void {
    this.#step = position.step
    this.place = position.place
  }

  within<T>(part: string, act: () => T): T {
    const parent = this.#step
    this.#step = { part, parent, depth: (parent?.depth ?? 0) + 1 }
    const result = act()
    // No `finally` is needed: an error ends the capture.
    this.#step = parent
    return result
  }

  charge(bytes: number): void {
    this.sizeBytes += bytes
    if (this.sizeBytes <= this.#maxBytes) return
    this.isOversized = true
    this.refuse(
      `it makes the closure larger than ${this.#maxBytes} bytes; broadcast() it instead, and read its .value in the function`,
    )
  }

  countNode(isRow: boolean): void {
    if ((this.#step?.depth ?? 0) > (this.#longest?.depth ?? 0)) this.#longest = this.#step
    if (isRow || ++this.#nodes <= this.#maxNodes) return
    this.isOversized = true
    const steps = stepsTo(this.#longest)
    const shown =
      steps.length <= SHOWN_STEPS
        ? joinPath(steps)
        : `${joinPath(steps.slice(0, 8))} … ${joinPath(steps.slice(-3))}`
    while (this.#step?.parent !== undefined) this.#step = this.#step.parent
    this.refuse(
      `it leads to more than ${this.#maxNodes} objects, the longest path being ${shown} (${steps.length} steps); ` +
        'capture only what the function needs, or broadcast() it',
    )
  }

  warn(text: string): void {
    const where = this.place === undefined ? '' : `${this.place.file}:${this.place.line}: `
    const warning = `${where}${text}`
    if (!this.warnings.includes(warning)) this.warnings.push(warning)
  }

  warnOfSize(): void {
    if (this.sizeBytes <= closureLimits.warnBytes) return
    this.warnings.push(
      `the captured values take about ${this.sizeBytes} bytes and go to every peer that runs a task: ` +
        'broadcast() what is large',
    )
  }

  /** Returns a function that reports an error at the current position, for checks that run later. */
  refusalHere(): (reason: string) => never {
    const position = this.position()
    return reason => {
      this.restore(position)
      return this.refuse(reason)
    }
  }

  refuse(reason: string, cause?: unknown): never {
    const inside = this.place !== undefined && this.place !== this.#site.location
    const seen = inside ? ` (seen from ${this.place?.file}:${this.place?.line})` : ''
    throw refusal(this.#site, joinPath(stepsTo(this.#step)), `${reason}${seen}`, cause)
  }
}

function stepsTo(last: Step | undefined): string[] {
  const steps: string[] = []
  for (let step = last; step !== undefined; step = step.parent) steps.push(step.part)
  return steps.reverse()
}
