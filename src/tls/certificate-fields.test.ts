import { describe, expect, test } from "bun:test";
import {
  commonNameOf,
  EXTENSION,
  encodedFieldsOf,
  extensionsOf,
  issuerNameOf,
  maySignHandshakes,
  serialOf,
  subjectOf,
} from "./certificate-fields.ts";
import { der, derBitString, derInteger, derObjectId, derSequence } from "./der-writer.ts";

const attribute = (id, value, tag = 0x0c) =>
  derSequence(derObjectId(id), der(tag, Buffer.from(value)));
const cn = (value, tag?) => attribute("550403", value, tag);
const nameOf = (sets) => derSequence(...sets.map((set) => der(0x31, ...set)));
const ORGANIZATION = attribute("55040a", "CN=root");
const ISSUER = nameOf([[cn("authority")]]);
const VERSION_3 = der(0xa0, derInteger(Buffer.of(2)));
const CRITICAL = der(0x01, Buffer.of(0xff));

function certificateOf(version, subject, ...optional) {
  const unread = derSequence();
  const fields = [
    derInteger(Buffer.of(0x80, 1)),
    unread,
    ISSUER,
    unread,
    subject,
    unread,
    ...optional,
  ];
  return { raw: derSequence(derSequence(version, ...fields), unread), fields };
}

const withExtensions = (extensions) =>
  certificateOf(VERSION_3, ISSUER, der(0xa3, derSequence(...extensions)));

describe.each([
  [1, Buffer.alloc(0)],
  [3, VERSION_3],
])("a certificate of version %d", (_, version) => {
  test.each([
    ["an empty subject", [], ""],
    ["another attribute", [[ORGANIZATION]], ""],
    ["several names", [[cn("root")], [cn("ann")], [ORGANIZATION]], "ann"],
    ["several names in one set", [[cn("bob"), cn("carol"), ORGANIZATION]], "carol"],
    ["a zero byte", [[cn("root\0x")]], "root\0x"],
    ["a UTF8String", [[cn("é东")]], "é东"],
    ["a T61String", [[cn([0xe9], 0x14)]], "é"],
    ["a BMPString", [[cn([0, 0xe9, 0x4e, 0x1c], 0x1e)]], "é东"],
  ])("with %s", (_, sets, commonName) => {
    const certificate = certificateOf(version, nameOf(sets));
    expect(commonNameOf(certificate)).toBe(commonName);
    expect(subjectOf(certificate)).toEqual(nameOf(sets));
    expect(issuerNameOf(certificate)).toEqual(ISSUER);
    expect(serialOf(certificate)).toBe("8001");
    expect(encodedFieldsOf(certificate)).toEqual({ version, fields: certificate.fields });
    expect(extensionsOf(certificate)).toEqual([]);
  });
});

test("extensions are identified as in RFC 5280, whether critical or not", () => {
  const arcs = {
    subjectKeyId: 14,
    keyUsage: 15,
    subjectNames: 17,
    basicConstraints: 19,
    authorityKeyId: 35,
    extendedKeyUsage: 37,
  };
  const extensions = Object.entries(arcs).map(([name, arc], i) => {
    const value = Buffer.from(name);
    const id = der(0x06, Buffer.of(0x55, 0x1d, arc));
    const flags = i % 2 === 0 ? [] : [CRITICAL];
    return { id: EXTENSION[name], value, der: derSequence(id, ...flags, der(0x04, value)) };
  });
  expect(extensionsOf(withExtensions(extensions.map((each) => each.der)))).toEqual(extensions);
});

test.each([
  ["keyUsage", [0x80], true],
  ["keyUsage", [0x7f, 0x80], false],
  ["keyUsage", [], false],
  ["subjectKeyId", [0], true],
])("%s with the bits %j allows signing handshakes: %p", (name, bits, expected) => {
  // The byte after the bit string must not be taken for a part of it.
  const value = der(0x04, derBitString(Buffer.from(bits)), Buffer.of(0x80));
  const certificate = withExtensions([derSequence(derObjectId(EXTENSION[name]), value)]);
  expect(maySignHandshakes(certificate)).toBe(expected);
});
