import { pathToFileURL } from 'node:url'
import { checkProgram } from './check-program.ts'
import { FAMILIES, generatePrograms } from './generate-program.ts'

/** `programs-main.ts LIBRARY FIRST_SEED COUNT` runs generated programs on `createLocal()` of any build, and prints failures as JSON lines. */

const [library = '', first, count] = process.argv.slice(2)
const { createLocal } = await import(pathToFileURL(library).href)

for (const program of generatePrograms(FAMILIES, Number(first), Number(count))) {
  const failure = await checkProgram(program, createLocal({ onWarning() {} }))
  if (failure !== undefined) console.log(JSON.stringify({ family: program.family, ...failure }))
}
