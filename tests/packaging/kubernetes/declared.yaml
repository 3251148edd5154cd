# Values with every kind of declaration.
declarations:
  account:
    shop:
      quota: 2000000000000
      max_objects: 10000000
      bucket:
        empty: {}
        logs.example:
          versioning: true
          expire_days: 90
          quota: 1.5TiB
          tags: {team: "données", log_file: "2024"}
        vault:
          lock: {mode: governance, days: 30}
          cors_file: cors.json
          website_file: website.xml
      policy:
        read-logs: {file: read-logs.json}
      group:
        readers: {policies: [read-logs]}
      role:
        analyst:
          policies: [read-logs]
          max_session_seconds: 7200
          trust: {issuer: "https://sso.example", audience: cairn, claims: {groups: [data], file: any}}
      user:
        loki:
          base_role: admin
          groups: [readers]
          limits: {requests: 5000, bytes: 1GB}
          password: {secretKeyRef: {name: loki, key: secret}}
          keys:
            LOKI1:
              secret: {secretKeyRef: {name: loki, key: secret}}
declarationFiles:
  read-logs.json:
    Statement: {Effect: Allow, Action: "s3:GetObject", Resource: "arn:aws:s3:::logs.example/*"}
  cors.json:
    CORSRules: [{AllowedMethods: [GET], AllowedOrigins: ["*"], MaxAgeSeconds: 2000000}]
  website.xml: |
    <WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>
