const Z85 = '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#'

/** A vector of one array container. */
export function bitmapOf(...rows: number[]): Buffer {
  const words = Uint32Array.of(1_681_511_377, 1, 0, 0, 12_346, 1, (rows.length - 1) << 16, 16)
  return Buffer.concat([words, Uint16Array.from(rows)].map(({ buffer }) => Buffer.from(buffer)))
}

/** The field of an `add` action that deletes these rows. */
export function inline(...rows: number[]): object {
  const bitmap = bitmapOf(...rows)
  const padded = Buffer.concat([bitmap], 4 * Math.ceil(bitmap.length / 4))
  let text = ''
  for (let at = 0; at < padded.length; at += 4)
    for (let place = 4; place >= 0; place--)
      text += Z85[Math.floor(padded.readUInt32BE(at) / 85 ** place) % 85]
  return {
    deletionVector: {
      storageType: 'i',
      pathOrInlineDv: text,
      sizeInBytes: bitmap.length,
      cardinality: rows.length,
    },
  }
}
