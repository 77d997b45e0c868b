import { readFile, writeFile } from 'node:fs/promises'
import { stripVTControlCharacters } from 'node:util'
import { z } from 'zod'
import type { Message } from '../../src/cli/notebook/protocol/wire.ts'

/** Notebooks as Jupyter saves them (nbformat 4.5), where each text may be a list of its lines. */

const text = z.union([z.string(), z.array(z.string()).transform(lines => lines.join(''))])
const object = z.record(z.string(), z.unknown())

const output = z.object({
  data: z.record(z.string(), z.union([text, object])).optional(),
  execution_count: z.int().optional(),
  metadata: object.optional(),
  name: z.string().optional(),
  output_type: z.enum(['stream', 'display_data', 'execute_result', 'error']),
  text: text.optional(),
  traceback: z.array(z.string()).optional(),
})

const cell = z.object({
  cell_type: z.enum(['markdown', 'code']),
  execution_count: z.int().nullish(),
  id: z.string(),
  // Frontends note times and states here, which are not kept.
  metadata: z.object({}),
  outputs: z.array(output).optional(),
  source: z.array(z.string()),
})

const notebook = z.object({
  cells: z.array(cell),
  metadata: object,
  nbformat: z.int(),
  nbformat_minor: z.int(),
})

export type Output = z.infer<typeof output>
export type Notebook = z.infer<typeof notebook>

/** Output that depends on the machine or the run, and its replacement. */
const PRIVATE: readonly (readonly [RegExp, string])[] = [
  [/\/(?:ip[46]|dns[46]?)\/[^\s"\\]+/g, '…'],
  [/\(process \d+\)/g, '(process …)'],
  [/(?<=submitted by )\w+/g, '…'],
  [/\b12D3Koo\w+/g, '…'],
  [/(?<=\/\.checkpoints\/)[\w-]+/g, '…'],
  [/\b[\da-f]{12}(?=\/\d)/g, '…'],
]

export async function readNotebook(path: string): Promise<Notebook> {
  return notebook.parse(JSON.parse(await readFile(path, 'utf8')))
}

/** Writes it without progress bars, addresses and ids. @param folder where it has run */
export async function writeNotebook(path: string, ran: Notebook, folder: string): Promise<void> {
  const cells = ran.cells.map(each => ({ ...each, outputs: each.outputs && tidied(each.outputs) }))
  const json = JSON.stringify({ ...ran, cells }, undefined, 1).replaceAll(folder, '.')
  await writeFile(
    path,
    `${PRIVATE.reduce((all, [pattern, blank]) => all.replaceAll(pattern, blank), json)}\n`,
  )
}

export function outputsOf(messages: readonly Message[]): Output[] {
  return messages.flatMap(
    ({ type, content }) => output.safeParse({ ...content, output_type: type }).data ?? [],
  )
}

/** What a console would show. */
export function plainText(outputs: readonly Output[]): string {
  const lines = ({ data, traceback = [] }: Output): string[] =>
    typeof data?.['text/plain'] === 'string' ? [data['text/plain']] : traceback
  return stripVTControlCharacters(
    outputs.flatMap(each => each.text ?? lines(each).map(line => `${line}\n`)).join(''),
  ).trimEnd()
}

/** Leaves out the progress bars, which alone have no plain text, and joins the pieces of a stream. */
function tidied(outputs: readonly Output[]): Output[] {
  const kept: Output[] = []
  for (const each of outputs.filter(({ data }) => data === undefined || 'text/plain' in data)) {
    const last = kept.at(-1)
    if (last?.text !== undefined && last.name === each.name) last.text += each.text
    else kept.push({ ...each })
  }
  return kept
}
