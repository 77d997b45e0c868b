import { pathToFileURL } from 'node:url'
import { connect } from '../../src/index.ts'

/**
 * Runs the modules that its arguments name, one after another, with a global `mesh`. It prints a line `#example FILE` before
 * each, and `#failed JSON` if the module throws or hangs.
 */

const EXAMPLE_TIMEOUT_MS = 60_000

function report(error: unknown): void {
  console.log(`#failed ${JSON.stringify(error instanceof Error ? error.stack : String(error))}`)
}

process.on('uncaughtException', report)
const mesh = await connect()
Object.assign(globalThis, { mesh })
for (const file of process.argv.slice(2)) {
  console.log(`#example ${file}`)
  const hang = Promise.withResolvers<never>()
  const timer = setTimeout(() => hang.reject(new Error('the example did not end')), EXAMPLE_TIMEOUT_MS)
  await Promise.race([import(pathToFileURL(file).href), hang.promise]).catch(report)
  clearTimeout(timer)
}
await mesh.close()
// An example that failed may have left a connection or a peer open.
process.stdout.write('', () => process.exit())
