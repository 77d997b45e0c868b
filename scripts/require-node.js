// Runs before the npm scripts that newcomers start with. Plain JavaScript on purpose: an older Node cannot read TypeScript.
import { nodeTooOld } from '../bin/node-version.cjs'

const tooOld = nodeTooOld()
if (tooOld !== undefined) {
  console.error(`error ${tooOld.code}: ${tooOld.message}`)
  console.error('Install it. On macOS, and on Linux with glibc, `npm ci` also puts it into the clone.')
  process.exitCode = 1
}
