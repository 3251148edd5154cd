"""Containers and their versions, through python-swiftclient."""

from swiftclient import ClientException


def empty(connection, container):
    """Deletes a container, if it exists, with all its versions and objects."""
    try:
        connection.post_container(container, {"X-Versions-Enabled": "false", "X-Remove-Versions-Location": "x",
                                              "X-Remove-History-Location": "x"})
    except ClientException as error:
        if error.http_status == 404:
            return
        raise
    # `full_listing` would drop the query string.
    for query in ("versions", None):
        rows = connection.get_container(container, query_string=query)[1]
        for row in rows:
            version = row.get("version_id")
            named = f"version-id={version}" if version else None
            try:
                connection.delete_object(container, row["name"], query_string=named)
            except ClientException as error:
                # The object may have expired meanwhile.
                if error.http_status != 404:
                    raise
    connection.delete_container(container)


def put(conn, container, name, data, query=None, **headers):
    """Stores an object, and returns its version ID, if it has one."""
    response = {}
    conn.put_object(container, name, data, headers=headers, query_string=query, response_dict=response)
    return response["headers"].get("x-object-version-id")


def versions(conn, container, **more):
    """Returns (name, ID, is current, is a delete marker) for each version."""
    rows = conn.get_container(container, query_string="versions", **more)[1]
    return [(row["name"], row["version_id"], row["is_latest"], "x-deleted" in row["content_type"]) for row in rows]


def read(conn, container, name, version=None):
    """Returns the data of an object or a version, or None if it does not exist."""
    try:
        return conn.get_object(container, name, query_string=version and f"version-id={version}")[1]
    except ClientException as error:
        assert error.http_status == 404
        return None


def error_status(call, *arguments, **more):
    """Returns the HTTP status with which the call fails, or None if it succeeds."""
    try:
        call(*arguments, **more)
    except ClientException as error:
        return error.http_status


def delete(conn, container, name, version):
    conn.delete_object(container, name, query_string=f"version-id={version}")
