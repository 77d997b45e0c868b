import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ReplicatedState } from '../../../src/node/log/replicated-state.machine.ts'
import { ScramExchange, verifierOf } from '../../../src/postgres/scram.ts'
import { DataRowWriter } from '../../../src/postgres/values/data-rows.ts'
import { dateText, daysOf, timestampMicros, timestampText } from '../../../src/postgres/values/times.ts'
import { dataRow } from '../../../src/postgres/wire/server-messages.ts'

test('CSV becomes the same rows wherever its chunks end', async () => {
  const cell = fc.option(fc.string({ unit: fc.constantFrom('a', '"', ',', '\n', '😀') }))
  const csvOf = text =>
    text === null ? '' : /^$|[",\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
  const doubled = text => Buffer.from(text + text)
  await fc.assert(
    fc.property(fc.array(fc.tuple(cell, cell)), fc.integer({ min: 1, max: 40 }), (rows, size) => {
      const csv = Buffer.from(rows.map(row => `${row.map(csvOf).join()}\n`).join(''))
      const writer = new DataRowWriter([
        { name: 'a', encode: doubled },
        { name: 'b', encode: undefined },
      ])
      const written = []
      for (let at = 0; at < csv.length; at += size) written.push(writer.write(csv.subarray(at, at + size)))
      writer.end()
      const wanted = rows.map(([a, b]) =>
        dataRow([a === null ? a : doubled(a), b === null ? b : Buffer.from(b)]),
      )
      expect(Buffer.concat(written)).toEqual(Buffer.concat(wanted))
    }),
  )
})

test('every binary date and timestamp survives its text', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: -2e9, max: 2 ** 31 - 1 }),
      fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
      (days, micros) => {
        expect([daysOf(dateText(days)), timestampMicros(timestampText(micros, '+00'))]).toEqual([
          days,
          micros,
        ])
      },
    ),
  )
})

test('SCRAM follows the example of RFC 7677', async () => {
  const salt = 'W22ZaJ0SNY7soEsUEjb6gQ=='
  const nonce = '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'
  const exchange = new ScramExchange('n,,n=user,r=rOprNGfwEbeRWgbNEkqO', salt, nonce)
  const proof = `c=biws,r=rOprNGfwEbeRWgbNEkqO${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`
  const verify = async password =>
    exchange.verify(proof, await verifierOf(password, Buffer.from(salt, 'base64')))
  expect(await verify('pencil')).toBe('v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=')
  expect(await verify('pen')).toBeUndefined()
})

test('a reader survives a snapshot, and can be added twice', async () => {
  const reader = { name: 'finance', tables: ['a*'], verifier: await verifierOf('password') }
  const state = new ReplicatedState()
  const add = each => state.apply({ part: 'readers', command: { type: 'add-reader', reader: each } }, {}).ok
  expect([reader, reader, { ...reader, verifier: await verifierOf('other') }].map(add)).toEqual([
    true,
    true,
    false,
  ])
  const restored = new ReplicatedState()
  restored.restore(state.snapshot())
  restored.readers.assertInvariants()
  expect(restored.readers.all()).toEqual([reader])
})
