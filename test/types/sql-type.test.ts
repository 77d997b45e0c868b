import { expectTypeOf, test } from 'vitest'
import type { SqlTypeInput, SqlTypeValue } from '../../src/sql/frame/sql-type.ts'

test('scalar types give the values of rows, under any of their names', () => {
  expectTypeOf<SqlTypeValue<'int' | 'DOUBLE' | 'Decimal(9, 2)' | 'UINTEGER'>>().toEqualTypeOf<number>()
  expectTypeOf<SqlTypeValue<'BIGINT' | 'INT64' | 'hugeint'>>().toEqualTypeOf<bigint>()
  expectTypeOf<SqlTypeValue<'text' | 'JSON' | 'UUID' | "ENUM('a', 'b')">>().toEqualTypeOf<string>()
  expectTypeOf<SqlTypeValue<'DATE' | 'TIMESTAMP WITH TIME ZONE'>>().toEqualTypeOf<Date>()
  expectTypeOf<SqlTypeValue<'BLOB'>>().toEqualTypeOf<Uint8Array>()
  expectTypeOf<SqlTypeValue<'VARIANT'>>().toBeUnknown()
  expectTypeOf<SqlTypeValue<string>>().toBeUnknown()
})

test('lists, maps and structs may hold nulls, and field names keep their spelling', () => {
  expectTypeOf<SqlTypeValue<'INT[][]'>>().toEqualTypeOf<((number | null)[] | null)[]>()
  expectTypeOf<SqlTypeValue<'map(DECIMAL(9,2), DATE)'>>().toEqualTypeOf<Record<string, Date | null>>()
  expectTypeOf<
    SqlTypeValue<'STRUCT( Price DECIMAL(9,2), "a, ""b"" (c" STRUCT(x BIGINT, y TEXT) )[]'>
  >().toEqualTypeOf<
    ({ Price: number | null; 'a, "b" (c': { x: bigint | null; y: string | null } | null } | null)[]
  >()
})

test('a declared type accepts more than it gives', () => {
  expectTypeOf<SqlTypeInput<'BIGINT'>>().toEqualTypeOf<number | bigint>()
  expectTypeOf<readonly number[] | Float32Array | Set<number>>().toExtend<SqlTypeInput<'FLOAT[]'>>()
  expectTypeOf<string>().not.toExtend<SqlTypeInput<'VARCHAR[]'>>()
  expectTypeOf<{ a: string }>().toExtend<SqlTypeInput<'STRUCT(a DATE, b INT)'>>()
  expectTypeOf<{ a: boolean }>().not.toExtend<SqlTypeInput<'STRUCT(a DATE, b INT)'>>()
  expectTypeOf<Map<string, Date> | { a: null }>().toExtend<SqlTypeInput<'MAP(VARCHAR, DATE)'>>()
})
