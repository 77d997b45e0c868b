import { join } from 'node:path'

/** CI and `npm run test:full` set this, so that a test fails if its tool is missing. Otherwise the test is skipped. */
export const requiresTools = process.env['SHOAL_REQUIRE_TOOLS'] !== undefined

/** The path of a program in one of the environments that `scripts/test/install-tools.sh` installs. */
export function ciToolPath(environment: string, program: string): string {
  return join(import.meta.dirname, '../../node_modules/.cache', environment, 'bin', program)
}
