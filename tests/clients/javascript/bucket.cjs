// The life of a bucket with AWS's SDK for JavaScript. Usage: node bucket.cjs ENDPOINT BUCKET KEY
const assert = require("node:assert/strict");
const { randomBytes } = require("node:crypto");
const fs = require("node:fs");
const { S3, GetObjectCommand, PutObjectCommand, paginateListObjectsV2 } = require("@aws-sdk/client-s3");
const { Upload } = require("@aws-sdk/lib-storage");
const { getSignedUrl } = require("@aws-sdk/s3-request-presigner");

const [endpoint, Bucket, Key] = process.argv.slice(2);
const client = new S3({ endpoint, forcePathStyle: true });

async function holds(Key, bytes) {
  const object = await client.getObject({ Bucket, Key });
  assert.ok(Buffer.from(bytes).equals(await object.Body.transformToByteArray()), Key);
  return object;
}

async function objects() {
  await client.putObject({ Bucket, Key, Body: "odd", Metadata: { color: "red" } });
  await assert.rejects(client.putObject({ Bucket, Key, Body: "", IfNoneMatch: "*" }), { name: "PreconditionFailed" });
  await assert.rejects(client.getObject({ Bucket, Key: "missing" }), { name: "NoSuchKey" });
  await client.copyObject({ Bucket, Key: "copy", CopySource: encodeURIComponent(`${Bucket}/${Key}`) });
  assert.deepEqual((await holds("copy", "odd")).Metadata, { color: "red" });
}

async function streams() {
  const bytes = randomBytes(6 << 20);
  fs.writeFileSync("file", bytes);
  // A stream is sent in chunks with a trailer, without TLS too.
  await client.putObject({ Bucket, Key: "file", Body: fs.createReadStream("file") });
  assert.equal((await holds("file", bytes)).ContentEncoding, undefined);
  await new Upload({ client, params: { Bucket, Key: "parts", Body: fs.createReadStream("file") } }).done();
  assert.match((await holds("parts", bytes)).ETag, /-2"$/);
}

async function links() {
  // The SDK signs the checksum of an empty body into a presigned upload URL.
  const up = await getSignedUrl(client, new PutObjectCommand({ Bucket, Key }));
  assert.equal((await fetch(up, { method: "PUT", body: "linked" })).status, 200);
  const down = await getSignedUrl(client, new GetObjectCommand({ Bucket, Key }));
  assert.equal(await (await fetch(down)).text(), "linked");
}

async function main() {
  await client.createBucket({ Bucket });
  await objects();
  await streams();
  await links();
  const keys = [];
  for await (const page of paginateListObjectsV2({ client, pageSize: 3 }, { Bucket })) {
    keys.push(...page.Contents.map((object) => object.Key));
  }
  assert.deepEqual(keys, ["copy", "file", "parts", Key].sort());
  await client.deleteObjects({ Bucket, Delete: { Objects: keys.map((Key) => ({ Key })) } });
  await client.deleteBucket({ Bucket });
  console.log("done");
}

main();
