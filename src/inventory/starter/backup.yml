
# Daily backups and the WAL archive go to a directory that all database nodes have mounted, to s3://ENDPOINT/BUCKET/PATH
# or to sftp://USER@HOST/PATH. After a change, run `quorate secrets add`. For a cluster without backups, write `backup: none`.
