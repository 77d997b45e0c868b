import type { Lab } from './lab.ts'

/** Generated data of some size. Making it is not measured. */
export interface Input<Value> {
  usual: number
  unit: string
  make(lab: Lab): Promise<Value>
}

export interface Case {
  input: Input<unknown>
  /** Makes the input, and resolves to the work that is measured. */
  prepare(lab: Lab): Promise<() => unknown>
  /** The name of the case that does the same work in a plainer way. */
  baseline: string | undefined
}

/** By the name of the interface. A further case of the same interface adds a colon and what differs. */
export type Cases = Record<string, Case>

export function on<Value>(
  input: Input<Value>,
  work: (value: Value, lab: Lab) => unknown,
  baseline?: string,
): Case {
  return {
    input,
    baseline,
    async prepare(lab) {
      const value = await input.make(lab)
      return () => work(value, lab)
    },
  }
}

export function sizeOf({ usual }: Pick<Input<unknown>, 'usual'>, lab: Lab): number {
  return Math.ceil(usual * lab.scale)
}

/** An input that is made again for each run, because the work changes it. */
export function fresh<Value>(
  usual: number,
  unit: string,
  make: (size: number, lab: Lab) => Value | Promise<Value>,
): Input<Value> {
  return { usual, unit, make: async lab => await make(sizeOf({ usual }, lab), lab) }
}

/** An input that is made from another for each run. */
export function from<Source, Value>(
  source: Input<Source>,
  make: (value: Source, lab: Lab) => Value | Promise<Value>,
): Input<Value> {
  return { ...source, make: async lab => await make(await source.make(lab), lab) }
}

/** An input that is made once for each mesh. */
export function kept<Value>(input: Input<Value>): Input<Value> {
  const made = new WeakMap<Lab, Promise<Value>>()
  return { ...input, make: lab => made.getOrInsertComputed(lab, () => input.make(lab)) }
}

export function interfaceOf(caseName: string): string {
  return caseName.replace(/: .*/, '')
}
