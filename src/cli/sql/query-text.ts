import { isUtf8 } from 'node:buffer'
import { createReadStream } from 'node:fs'
import { badContent } from '../../base/content/bad-content.ts'
import { invalidOption, ShoalError } from '../../base/errors.ts'
import { textBytes } from '../../base/content/text-bytes.ts'
import { localFailure } from '../../node/files/local/local-file.ts'

/** Longer input is probably data that was piped in by mistake. */
const QUERY_BYTES_MAX = 4 * 2 ** 20

/** The query of `shoal sql`: its argument, its file, or stdin. @throws CONFIG_INVALID, LOCAL_FILE, BAD_CONTENT */
export async function queryText(argument: string | undefined, file: string | undefined): Promise<string> {
  const text = await givenText(argument, file)
  if (text.trim() === '')
    throw invalidOption('query', `there is none; try: shoal sql "select * from '/path/file.csv'"`)
  if (/^\S+\.sql$/i.test(text)) throw invalidOption('query', `to run that file, write --file ${text}`)
  return text
}

async function givenText(argument: string | undefined, file: string | undefined): Promise<string> {
  if (argument !== undefined && file !== undefined)
    throw invalidOption('--file', 'give a query or a file, not both')
  if ((argument ?? file) === '-') return await readText('stdin', process.stdin)
  if (file !== undefined) return await readText(file, createReadStream(file))
  return argument ?? (process.stdin.isTTY ? '' : await readText('stdin', process.stdin))
}

export async function readText(name: string, source: AsyncIterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  try {
    for await (const chunk of textBytes(name, source)) {
      chunks.push(chunk)
      sizeBytes += chunk.byteLength
      if (sizeBytes > QUERY_BYTES_MAX)
        throw badContent(name, 'it is too long for a query (4 MiB); data goes in with `shoal fs put`')
    }
  } catch (error) {
    throw error instanceof ShoalError ? error : localFailure(name, 'read', error)
  }
  const bytes = Buffer.concat(chunks)
  // A garbled string literal would silently match no rows.
  if (!isUtf8(bytes)) throw badContent(name, 'it is neither UTF-8 nor UTF-16; save it as UTF-8')
  return bytes.toString()
}
