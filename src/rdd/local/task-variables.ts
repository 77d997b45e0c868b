import { raceAbort, type AbortOptions } from '../../base/time/deadline.ts'

type Variables = Readonly<Record<string, string | undefined>>

interface Replaced {
  original: string | undefined
  value: string | undefined
  /** The number of running tasks that use the value. */
  tasks: number
  restored: PromiseWithResolvers<void>
}

const replaced = new Map<string, Replaced>()

/** Sets environment variables in this process while a local task runs. It waits for tasks that run with other values. */
export async function setVariables(variables: Variables, { signal }: AbortOptions): Promise<Disposable> {
  for (let other = conflictOf(variables); other !== undefined; other = conflictOf(variables))
    await (signal === undefined ? other.restored.promise : raceAbort(other.restored.promise, signal))
  const entries = Object.entries(variables).map(([name, value]) => {
    const entry = replaced.get(name) ?? {
      original: process.env[name],
      value,
      tasks: 0,
      restored: Promise.withResolvers<void>(),
    }
    entry.tasks++
    replaced.set(name, entry)
    assign(name, value)
    return [name, entry] as const
  })
  return {
    [Symbol.dispose]() {
      for (const [name, entry] of entries) {
        if (--entry.tasks > 0) continue
        replaced.delete(name)
        assign(name, entry.original)
        entry.restored.resolve()
      }
    },
  }
}

function assign(name: string, value: string | undefined): void {
  if (value === undefined) delete process.env[name]
  else process.env[name] = value
}

function conflictOf(variables: Variables): Replaced | undefined {
  for (const [name, entry] of replaced)
    if (Object.hasOwn(variables, name) && variables[name] !== entry.value) return entry
  return undefined
}
