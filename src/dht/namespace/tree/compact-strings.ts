/** Copies a string. One from a decoded message may be a V8 sliced string, which would retain the whole message. */
export function copyString(text: string): string {
  return Buffer.from(text).toString()
}

/** Halves the size of a hex string by storing two digits per character. Only lower case round-trips. */
export function packHex(hex: string): string {
  return Buffer.from(hex, 'hex').toString('latin1')
}

export function unpackHex(packed: string): string {
  return Buffer.from(packed, 'latin1').toString('hex')
}
