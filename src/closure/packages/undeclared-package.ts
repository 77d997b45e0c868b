import { packageName } from './package-files.ts'

/** How `import`, `require` and pino report a package that they do not find. */
const NOT_FOUND = /^(?:Cannot find (?:package|module) '|unable to determine transport target for ")([^'"]+)/
const CAUSES_MAX = 4

/** The package that an error, or one of its causes, reports as not installed. */
export function undeclaredPackage(thrown: unknown): string | undefined {
  for (let error = thrown, i = 0; error instanceof Error && i < CAUSES_MAX; error = error.cause, i++) {
    const specifier = NOT_FOUND.exec(error.message)?.[1]
    if (specifier !== undefined) return packageName(specifier)
  }
  return undefined
}

export function undeclaredAdvice(name: string): string {
  return `"${name}" was not found; if no import or package.json leads to it, add it to runtimeEnv.packages`
}
