import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { isQueryEnded } from '../../../src/cli/repl/sql-commands.ts'
import { jsonArray, strictJsonLines } from '../../../src/base/content/json-rows.ts'
import { queryText } from '../../../src/cli/sql/query-text.ts'
import { inChunks } from '../../fuzz/fuzz-input.ts'
import { tempFolder } from '../../support/temp-folder.ts'

test('JSON lines become one valid JSON array, wherever chunks are split', async () => {
  const lines = Buffer.from('{"NaN":NaN,"s":"é🐟 \\" NaN \\\\"}\n{"x":[-Infinity,Infinity,1]}\n')
  for (let seed = 0; seed < 20; seed++) {
    const array = await text(jsonArray(strictJsonLines(Readable.from(inChunks(seededRandom(seed), lines)))))
    expect(JSON.parse(array)).toEqual([
      { NaN: 'NaN', s: 'é🐟 " NaN \\' },
      { x: ['-Infinity', 'Infinity', 1] },
    ])
  }
})

test('a query file may be UTF-8 or UTF-16 with a BOM; Latin-1, huge files and folders are rejected', async () => {
  await using folder = await tempFolder('query')
  const read = async (content: string, encoding: BufferEncoding) => {
    await writeFile(join(folder.path, 'q.sql'), content, encoding)
    return await queryText(undefined, join(folder.path, 'q.sql'))
  }
  const query = `select 'Zoë';\r\n`
  expect(await read(`\ufeff${query}`, 'utf8')).toBe(query)
  expect(await read(`\ufeff${query}`, 'utf16le')).toBe(query)
  await expect(read(query, 'latin1')).rejects.toThrow('save it as UTF-8')
  await expect(read('1,2\n'.repeat(2 ** 21), 'utf8')).rejects.toThrow('too long')
  await expect(queryText(undefined, folder.path)).rejects.toMatchObject({ code: 'LOCAL_FILE' })
})

test('a semicolon ends a query, unless it is in quotes or a comment', () => {
  const ended = ['select 1;\n', `select 'it''s'; -- that's all\n`]
  const open = ['select 1\n', `select 'a;\n`, 'select 1 -- one;\n', 'select /* a;\n']
  expect([...ended, ...open].filter(isQueryEnded)).toEqual(ended)
})
