import { join } from 'node:path'

/** In CI, a test fails if a tool that `.ci/run` installs is missing. Elsewhere it is skipped. */
export const isCi = process.env['CI'] !== undefined

/** The path of a program in one of the Python environments that `.ci/run` installs. */
export function ciToolPath(environment: string, program: string): string {
  return join(import.meta.dirname, '../../node_modules/.cache', environment, 'bin', program)
}
