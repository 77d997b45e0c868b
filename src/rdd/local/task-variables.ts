/** The values that local tasks have replaced, with the number of tasks that still run. */
const replaced = new Map<string, { original: string | undefined; tasks: number }>()

/** Sets environment variables in this process while a local task runs. */
export function setVariables(variables: Readonly<Record<string, string>>): Disposable {
  const entries = Object.entries(variables).map(([name, value]) => {
    const entry = replaced.get(name) ?? { original: process.env[name], tasks: 0 }
    entry.tasks++
    replaced.set(name, entry)
    process.env[name] = value
    return [name, entry] as const
  })
  return {
    [Symbol.dispose]() {
      for (const [name, entry] of entries) {
        if (--entry.tasks > 0) continue
        replaced.delete(name)
        if (entry.original === undefined) delete process.env[name]
        else process.env[name] = entry.original
      }
    },
  }
}
