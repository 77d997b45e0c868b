import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { TreatmentOf } from './shared-rows.ts'

const CLOSURES = new URL('../../../../../src/rdd/closure/syntax/', import.meta.url)
/** The files of the analysis. */
const FILES = ['argument-use', 'argument-walker', 'known-names', 'reading-calls']

/** The analysis with one place of its text replaced, from a folder of its own that is removed at once. */
export async function withHole(text: string, replacement: string): Promise<TreatmentOf> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-hole-'))
  try {
    let places = 0
    for (const file of FILES) {
      const whole = readFileSync(new URL(`${file}.ts`, CLOSURES), 'utf8')
      places += whole.split(text).length - 1
      writeFileSync(join(folder, `${file}.mts`), linked(whole.replace(text, replacement)))
    }
    if (places !== 1) throw new Error(`the analysis has ${places} places with the text ${text}`)
    const made = (await import(pathToFileURL(join(folder, 'argument-use.mts')).href)) as {
      treatmentOf: TreatmentOf
    }
    return made.treatmentOf
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Imports that work from elsewhere. */
function linked(text: string): string {
  return text.replaceAll(/(?<=from ')[^']+/g, name => {
    if (!name.startsWith('.')) return import.meta.resolve(name)
    const isCopied = FILES.includes(name.slice('./'.length, -'.ts'.length))
    return isCopied ? name.replace('.ts', '.mts') : new URL(name, CLOSURES).href
  })
}
