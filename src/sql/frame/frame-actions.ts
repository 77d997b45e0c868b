import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import type { FrameStep } from './compiler/step.ts'

/** What the DataFrames of one connection share. */
export interface FrameContext {
  environment: DatasetEnvironment
}

/** The internals of a DataFrame, for its methods that combine it with another. */
export let partsOf: (frame: FrameActions<object>) => { context: FrameContext; step: FrameStep }

/** The actions of a DataFrame. */
export abstract class FrameActions<Row extends object> {
  readonly #context: FrameContext
  readonly #step: FrameStep

  /** @internal */
  constructor(context: FrameContext, step: FrameStep) {
    this.#context = context
    this.#step = step
  }

  static {
    partsOf = frame => ({ context: frame.#context, step: frame.#step })
  }
}
