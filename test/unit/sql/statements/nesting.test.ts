import { expect, test } from 'vitest'
import { Cursor } from '../../../../src/sql/statements/cursor.ts'
import { parseStatement } from '../../../../src/sql/statements/parse-statement.ts'
import { Script } from '../../../../src/sql/statements/script.ts'

test('an INSERT in 20,000 parentheses is refused before it overflows the stack', () => {
  const script = new Script(`insert into t ${'('.repeat(20_000)}select 1${')'.repeat(20_000)}`, new Map())
  expect(() => parseStatement(new Cursor(script, script.statements[0]))).toThrow('limit of 1000')
})
